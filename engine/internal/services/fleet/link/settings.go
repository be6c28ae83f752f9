// Package link validates and stores the settings with which a site reaches its centre.
//
// They are one JSON object in the znode /cairn/secret/fleet/link, which exists only while the cluster
// reports. The package has no other state, and starts goroutines only during a call.
package link

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cairn/engine/api/fleet"
	"cairn/engine/internal/servicekit/remotekafka"
	"cairn/engine/internal/servicekit/settings"
)

// settingsBytesMax leaves room for certificate chains.
const settingsBytesMax = 64 << 10

// Settings describe a link. They include its secrets. Empty settings mean that there is no link.
type Settings map[string]string

// Type describes the settings.
func Type() settings.Schema {
	return settings.Schema{Name: "fleet", Validate: validate, Settings: append([]settings.Setting{
		{Name: "site", Required: true, Check: fleet.CheckName, Doc: "The name that `cairn fleet add` was given."},
		{Name: "bootstrap.servers", Kind: settings.List, Required: true, Destination: true, Doc: "Brokers of the centre, as HOST:PORT."},
		{
			Name: "interval", Kind: settings.Duration, Default: fleet.IntervalDefault.String(), Min: int64(fleet.IntervalMin), Max: int64(fleet.IntervalMax),
			Doc: "The time between two reports.",
		},
	}, remotekafka.Settings()...)}
}

func validate(c settings.Config) error {
	if c.Duration("interval")%time.Second != 0 {
		return settings.Invalid("interval", "%s is not a whole number of seconds", c.String("interval"))
	}
	return remotekafka.Validate(c, false)
}

// Decode parses the znode's data, which is nil if there is no link.
func Decode(data []byte) (s Settings, _ error) {
	if len(data) > 0 && json.Unmarshal(data, &s) != nil {
		return nil, errors.New("the stored settings are invalid") // the decoder's error might quote a secret
	}
	return s, nil
}

func (s Settings) encode() []byte {
	data, _ := json.Marshal(s) // strings cannot fail
	return data
}

// Parse validates the settings. The error joins a *settings.SettingError for each wrong setting.
func (s Settings) Parse() (settings.Config, error) {
	t := Type()
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(s)) {
		switch setting := settings.Find(t.Settings, key); {
		case setting == nil:
		case setting.FileOnly:
			errs = append(errs, settings.Invalid(key, "any node may report, so give the PEM text instead of a file"))
		case setting.Secret && strings.TrimSpace(s[key]) == settings.Mask:
			errs = append(errs, settings.Invalid(key, "send the secret itself instead of %s", settings.Mask))
		}
	}
	if size := len(s.encode()); size > settingsBytesMax {
		errs = append(errs, settings.Invalid("settings", "they have %d bytes, and the limit is %d", size, settingsBytesMax))
	}
	if errs != nil {
		return settings.Config{}, errors.Join(errs...)
	}
	return t.Parse(s, false)
}

// Masked returns a copy with settings.Mask in place of each secret, and of each setting of a later release.
func (s Settings) Masked() Settings {
	masked, known := Settings{}, Type().Settings
	for key, value := range s {
		if setting := settings.Find(known, key); setting == nil || setting.Secret {
			value = settings.Mask
		}
		masked[key] = value
	}
	return masked
}

// Changed returns the sorted names of the settings whose values differ, secrets included. It compares
// parsed values: 120s equals 2m, and an absent setting equals its default.
func (s Settings) Changed(other Settings) (names []string) {
	a, b := s.canonical(), other.canonical()
	for _, key := range slices.Concat(slices.Collect(maps.Keys(s)), slices.Collect(maps.Keys(other))) {
		if a(key) != b(key) {
			names = append(names, key)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s Settings) canonical() func(key string) string {
	config, err := s.Parse()
	known := Type().Settings
	return func(key string) string {
		switch setting := settings.Find(known, key); {
		case err != nil || setting == nil:
			return s[key]
		case setting.Kind == settings.Duration:
			return config.Duration(key).String()
		case setting.Kind == settings.List:
			return fmt.Sprint(config.List(key))
		}
		return config.String(key)
	}
}

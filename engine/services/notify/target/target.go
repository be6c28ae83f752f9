// Package target defines a notification target: its settings, its znode, and the requests that it
// receives. The settings for authentication, TLS and proxies are those of connectors.
//
// The package keeps no state outside the tree. No error that it returns contains a URL.
package target

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/notify/outbox"
)

const (
	urlSetting          = "url"
	formatSetting       = "format"
	gradeSetting        = "grade"
	ignoreSetting       = "ignore"
	delaySetting        = "delay"
	pingSetting         = "ping.url"
	pingIntervalSetting = "ping.interval"

	// configBytesMax leaves room for a CA bundle and a client certificate.
	configBytesMax = 32 << 10
)

const auth outbound.HTTPAuth = ""

// Target is a validated definition. It is immutable.
type Target struct {
	Name   string
	values map[string]string
	config settings.Config
}

// schema describes the settings of a target.
func schema() settings.Schema {
	s := outbound.HTTPSchema("notification", append([]settings.Setting{
		{Name: urlSetting, Secret: true, Check: outbound.CheckHTTPURL},
		{Name: formatSetting, Default: formatJSON, OneOf: []string{formatJSON, formatText, formatDiscord, formatGoogleChat, formatTeams}},
		{Name: gradeSetting, Default: string(doctor.Bad), OneOf: []string{string(doctor.Bad), string(doctor.Note)}},
		{Name: ignoreSetting, Kind: settings.List},
		{Name: delaySetting, Kind: settings.Duration, Default: "1m", Min: int64(time.Second), Max: int64(time.Hour)},
		{Name: pingSetting, Secret: true, Check: outbound.CheckHTTPURL},
		{Name: pingIntervalSetting, Kind: settings.Duration, Default: "5m", Min: int64(time.Second), Max: int64(24 * time.Hour)},
	}, auth.Settings()...)...)
	s.Validate = validate
	return s
}

// Parse validates a definition. The error joins a *settings.SettingError for each wrong setting.
func Parse(name string, values map[string]string) (*Target, error) {
	if err := settings.CheckName(name); err != nil {
		return nil, err
	}
	t, size := &Target{Name: name, values: map[string]string{}}, 0
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := values[key]
		if key == urlSetting || key == pingSetting {
			value = strings.TrimSpace(value)
		}
		size += len(key) + len(value)
		if size > configBytesMax {
			return nil, settings.Invalid(fmt.Sprintf("%.100s", key), "the settings together exceed the limit of %d bytes", configBytesMax)
		}
		if value != "" {
			t.values[key] = value
		}
	}
	var err error
	if t.config, err = schema().ParseStored(t.values); err != nil {
		return nil, err
	}
	return t, nil
}

// Differences is like settings.Config.Differences, but ignores the order of the ignored findings.
func (t *Target) Differences(other *Target) []string {
	return slices.DeleteFunc(t.config.Differences(other.config), func(key string) bool { return key == ignoreSetting && t.ignored() == other.ignored() })
}

// Masked returns the settings, with settings.Mask for each secret.
func (t *Target) Masked() map[string]string { return schema().Masked(t.values) }

// Server returns the scheme and the host of the URL, or else of the ping's URL. It is for admins.
func (t *Target) Server() string {
	u, _ := url.Parse(cmp.Or(t.values[urlSetting], t.values[pingSetting])) // Parse has accepted it
	return u.Scheme + "://" + u.Host
}

// Audience changes when what was sent before no longer applies: with the URL, or with the selection
// of findings. It is a secret.
func (t *Target) Audience() string {
	return strings.Join([]string{t.config.String(urlSetting), t.config.String(gradeSetting), t.ignored()}, "\n")
}

// Subject returns the subject of the findings about the target with this name.
func Subject(name string) string { return "notification/" + name }

// Wants reports whether the target receives a finding. It never receives its own failure.
func (t *Target) Wants(f doctor.Finding) bool {
	return t.TakesMessages() && f.Subject != Subject(t.Name) &&
		(f.Grade == doctor.Bad || string(f.Grade) == t.config.String(gradeSetting)) &&
		!slices.Contains(t.config.List(ignoreSetting), string(f.Code))
}

// TakesMessages is false for a target that only receives pings.
func (t *Target) TakesMessages() bool { return t.config.Has(urlSetting) }

// Delay returns how long a finding must last before it is sent.
func (t *Target) Delay() time.Duration { return t.config.Duration(delaySetting) }

// Rate returns the limit on messages that the format's service has.
func (t *Target) Rate() outbox.Rate { return t.format().rate }

// PingInterval returns the time between pings, or 0 if the target receives none.
func (t *Target) PingInterval() time.Duration {
	if !t.config.Has(pingSetting) {
		return 0
	}
	return t.config.Duration(pingIntervalSetting)
}

func (t *Target) ignored() string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(t.config.List(ignoreSetting)))), ",")
}

func usesTLS(address string) bool { return strings.HasPrefix(strings.ToLower(address), "https:") }

func validate(c settings.Config) error {
	errs := auth.Validate(c, outbound.CheckHeaderName)
	if !c.Has(urlSetting) {
		errs.Refuse(!c.Has(pingSetting), urlSetting, "a target needs this setting, or "+pingSetting)
		errs.Refuse(c.Has(pingSetting) && len(auth.Header(c)) > 0, urlSetting, "credentials and headers need this setting, because pings are sent without them")
		for _, setting := range []string{formatSetting, gradeSetting, ignoreSetting} {
			errs.Refuse(c.Has(pingSetting) && c.Has(setting), setting, "this setting needs "+urlSetting)
		}
	}
	errs.Refuse(c.Has(pingIntervalSetting) && !c.Has(pingSetting), pingIntervalSetting, "this setting needs "+pingSetting)
	secure := outbound.UsesTLSSettings(c)
	errs.Refuse(secure != "" && !usesTLS(c.String(urlSetting)) && !usesTLS(c.String(pingSetting)), secure,
		"this setting needs a URL that begins with https://")
	errs.Refuse(slices.ContainsFunc(c.List(ignoreSetting), func(code string) bool {
		return strings.Trim(code, "abcdefghijklmnopqrstuvwxyz0123456789-") != ""
	}), ignoreSetting, "expected codes of findings with commas between, such as disk-slow,clock-wrong")
	return errors.Join(errs...)
}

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
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"cairn/engine/doctor"
	"cairn/engine/internal/servicekit/outbound"
	"cairn/engine/internal/servicekit/settings"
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

var auth = outbound.HTTPAuth{Username: "username", Password: "password", Token: "token", HeaderPrefix: "header."}

// Target is a validated definition. It is immutable.
type Target struct {
	Name   string
	values map[string]string
	config settings.Config
}

// Settings describes the settings of a target.
func Settings() []settings.Setting {
	all := slices.Concat([]settings.Setting{
		{Name: urlSetting, Secret: true, Check: checkURL},
		{Name: formatSetting, Default: "json", OneOf: []string{"json", "text"}},
		{Name: gradeSetting, Default: string(doctor.Bad), OneOf: []string{string(doctor.Bad), string(doctor.Note)}},
		{Name: ignoreSetting, Kind: settings.List},
		{Name: delaySetting, Kind: settings.Duration, Default: "1m", Min: int64(time.Second), Max: int64(time.Hour)},
		{Name: pingSetting, Secret: true, Check: checkURL},
		{Name: pingIntervalSetting, Kind: settings.Duration, Default: "5m", Min: int64(time.Second), Max: int64(24 * time.Hour)},
		{Name: auth.Username},
		{Name: auth.Password, Secret: true},
		{Name: auth.Token, Secret: true, Check: outbound.CheckHeaderValue},
		{Name: auth.HeaderPrefix, Secret: true, Check: outbound.CheckHeaderValue},
	}, outbound.ClientTLSSettings(), outbound.ProxySettings())
	return slices.DeleteFunc(all, func(s settings.Setting) bool { return s.FileOnly })
}

// IsSecret reports whether a setting's value must not be shown.
func IsSecret(key string) bool {
	s := settings.Find(Settings(), key)
	return s == nil || s.Secret
}

// Parse validates a definition. The error joins a *settings.SettingError for each wrong setting.
func Parse(name string, values map[string]string) (*Target, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	// The shared TLS code reads the settings for files too, so the schema must know them.
	files := slices.DeleteFunc(outbound.ClientTLSSettings(), func(s settings.Setting) bool { return !s.FileOnly })
	t, size := &Target{Name: name, values: map[string]string{}}, 0
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := values[key]
		if key == urlSetting || key == pingSetting {
			value = strings.TrimSpace(value)
		}
		switch size += len(key) + len(value); {
		case size > configBytesMax:
			return nil, settings.Invalid(fmt.Sprintf("%.100s", key), "the settings together exceed the limit of %d bytes", configBytesMax)
		case settings.Find(files, key) != nil:
			return nil, settings.Invalid(key, "only connectors have this setting")
		case value == settings.Mask:
			return nil, settings.Invalid(key, "the value is masked; give the secret again")
		case value != "":
			t.values[key] = value
		}
	}
	kind := settings.Schema{Name: "notification", Settings: append(Settings(), files...), Validate: validate}
	var err error
	if t.config, err = kind.Parse(t.values, false); err != nil {
		return nil, err
	}
	return t, nil
}

// Differences returns the sorted keys whose parsed values differ, including secrets. A default equals
// an absent setting, and 60s equals 1m.
func (t *Target) Differences(other *Target) []string {
	keys := maps.Clone(t.values)
	maps.Copy(keys, other.values)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(keys)), func(key string) bool { return t.canonical(key) == other.canonical(key) })
}

// Masked returns the settings, with settings.Mask for each secret.
func (t *Target) Masked() map[string]string {
	masked := maps.Clone(t.values)
	for key := range masked {
		if IsSecret(key) {
			masked[key] = settings.Mask
		}
	}
	return masked
}

// Server returns the scheme and the host of the URL, or else of the ping's URL. It is for admins.
func (t *Target) Server() string {
	u, _ := parseURL(cmp.Or(t.values[urlSetting], t.values[pingSetting])) // Parse has accepted it
	return u.Scheme + "://" + u.Host
}

// Audience changes when what was sent before no longer applies: with the URL, or with the selection
// of findings. It is a secret.
func (t *Target) Audience() string {
	return strings.Join([]string{t.canonical(urlSetting), t.canonical(gradeSetting), t.canonical(ignoreSetting)}, "\n")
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

// PingInterval returns the time between pings, or 0 if the target receives none.
func (t *Target) PingInterval() time.Duration {
	if !t.config.Has(pingSetting) {
		return 0
	}
	return t.config.Duration(pingIntervalSetting)
}

func (t *Target) canonical(key string) string {
	switch key {
	case delaySetting, pingIntervalSetting:
		return t.config.Duration(key).String()
	case ignoreSetting:
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(t.config.List(key)))), ",")
	}
	return t.config.String(key)
}

// checkName does not quote the name, which may be a misplaced URL.
func checkName(name string) error {
	if !regexp.MustCompile(`^\w[\w.-]{0,63}$`).MatchString(name) {
		return settings.Invalid(settings.NameKey, "use 1 to 64 letters, digits, '.', '_' and '-', and do not begin with '.' or '-'")
	}
	return nil
}

func parseURL(text string) (*url.URL, error) { return outbound.ParseURL(text, "http", "https") }

func checkURL(text string) error {
	if strings.ContainsFunc(text, unicode.IsSpace) {
		return errors.New("the URL contains a space or a line break")
	}
	_, err := parseURL(text)
	return err
}

func usesTLS(address string) bool { return strings.HasPrefix(strings.ToLower(address), "https:") }

func validate(c settings.Config) error {
	errs := append([]error{outbound.ValidateTLS(c), outbound.ValidateProxy(c)}, auth.Validate(c, outbound.CheckHeaderName)...)
	refuse := func(wrong bool, setting, message string) {
		if wrong {
			errs = append(errs, settings.Invalid(setting, "%s", message))
		}
	}
	if !c.Has(urlSetting) {
		refuse(!c.Has(pingSetting), urlSetting, "a target needs this setting, or "+pingSetting)
		refuse(c.Has(pingSetting) && len(auth.Header(c)) > 0, urlSetting, "credentials and headers need this setting, because pings are sent without them")
		for _, setting := range []string{formatSetting, gradeSetting, ignoreSetting} {
			refuse(c.Has(pingSetting) && c.Has(setting), setting, "this setting needs "+urlSetting)
		}
	}
	refuse(c.Has(pingIntervalSetting) && !c.Has(pingSetting), pingIntervalSetting, "this setting needs "+pingSetting)
	secure := outbound.UsesTLSSettings(c)
	refuse(secure != "" && !usesTLS(c.String(urlSetting)) && !usesTLS(c.String(pingSetting)), secure,
		"this setting needs a URL that begins with https://")
	refuse(slices.ContainsFunc(c.List(ignoreSetting), func(code string) bool {
		return strings.Trim(code, "abcdefghijklmnopqrstuvwxyz0123456789-") != ""
	}), ignoreSetting, "expected codes of findings with commas between, such as disk-slow,clock-wrong")
	return errors.Join(errs...)
}

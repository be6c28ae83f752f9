package settings

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ParseStored is like Parse, for settings that the cluster stores and that any node may use.
func (t Schema) ParseStored(values map[string]string) (Config, error) {
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch s := Find(t.Settings, key); {
		case s == nil:
		case s.FileOnly:
			errs = append(errs, Invalid(key, "any node may use these settings, so give the PEM text instead of a file"))
		case strings.TrimSpace(values[key]) == Mask:
			errs = append(errs, Invalid(key, "the value is masked; send the secret itself instead of %s", Mask))
		}
	}
	if errs != nil {
		return Config{}, errors.Join(errs...)
	}
	return t.Parse(values, false)
}

// IsSecret reports whether a key's value must not be shown. That includes a later release's settings.
func (t Schema) IsSecret(key string) bool {
	s := Find(t.Settings, key)
	return s == nil || s.Secret
}

// Masked returns a copy of the values with Mask in place of each secret.
func (t Schema) Masked(values map[string]string) map[string]string {
	masked := map[string]string{}
	for key, value := range values {
		if t.IsSecret(key) {
			value = Mask
		}
		masked[key] = value
	}
	return masked
}

// Differences returns the sorted keys whose parsed values differ, including secrets. A default equals
// an absent setting, and 60s equals 1m. Both configurations must have the same schema.
func (c Config) Differences(other Config) []string {
	keys := maps.Clone(c.values)
	maps.Copy(keys, other.values)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(keys)), func(key string) bool { return c.canonical(key) == other.canonical(key) })
}

func (c Config) canonical(key string) string {
	switch kind, value := c.setting(key).Kind, c.String(key); {
	case value == "":
		return ""
	case kind == Int, kind == Bytes, kind == Duration:
		return strconv.FormatInt(c.Int(key), 10)
	case kind == Bool:
		return strings.ToLower(value)
	case kind == List:
		return strings.Join(c.List(key), ",")
	default:
		return value
	}
}

// CheckName validates the name of a stored resource. It does not quote the name, which may be a
// misplaced URL.
func CheckName(name string) error {
	if !regexp.MustCompile(`^\w[\w.-]{0,63}$`).MatchString(name) {
		return Invalid(NameKey, "use 1 to 64 letters, digits, '.', '_' and '-', and do not begin with '.' or '-'")
	}
	return nil
}

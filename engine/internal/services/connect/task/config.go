package task

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// The settings that every connector has.
const (
	NameSetting        = "name"
	TypeSetting        = "connector.class"
	TasksSetting       = "tasks.max"
	DeadLettersSetting = "errors.deadletterqueue.topic.name"
	StallSetting       = "stall.timeout.ms"
)

// Mask stands for a secret in responses and logs.
const Mask = "[hidden]"

// CommonSettings returns the settings that every connector has.
func CommonSettings() []Setting {
	return []Setting{
		{Name: NameSetting, Doc: "The connector's name."},
		{Name: TypeSetting, Doc: "The connector's type."},
		{Name: TasksSetting, Kind: Int, Default: "1", Min: 1, Doc: "Accepted for Kafka Connect's tools. The type decides on the number of tasks."},
		{Name: DeadLettersSetting, Kind: Topic, Default: "_dead_letters", Doc: "The topic for records that the connector cannot deliver. It is created when first needed."},
		{Name: StallSetting, Kind: Duration, Default: "15m", Min: int64(time.Second), Max: int64(365 * 24 * time.Hour), Doc: "How long a backlog may make no progress before that is a finding."},
	}
}

// AllSettings returns the common settings, followed by the type's own.
func (t *Type) AllSettings() []Setting { return append(CommonSettings(), t.Settings...) }

// Find returns the setting that describes a key, or nil. An exact name wins over a prefix.
func Find(settings []Setting, key string) (found *Setting) {
	for i := range settings {
		if s := &settings[i]; s.Matches(key) && (found == nil || s.Name == key || found.Name != key && len(s.Name) > len(found.Name)) {
			found = s
		}
	}
	return found
}

// Config is the validated configuration of a connector. Its methods return the default of an absent
// setting, or the zero value if there is no default. They panic for a name that the type lacks.
type Config struct {
	settings []Setting
	values   map[string]string
}

// Parse validates a connector's settings. fromFile tells whether they come from cairn.toml. The error
// joins one *SettingError for each wrong setting.
func (t *Type) Parse(values map[string]string, fromFile bool) (Config, error) {
	c := Config{t.AllSettings(), map[string]string{}}
	var errs []error
	if t.Placement == Machine && !fromFile {
		errs = append(errs, Invalid(TypeSetting, "a %s connector reads from one machine, so only that machine's cairn.toml can define it", t.Name))
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		errs = append(errs, c.set(t, key, values[key], fromFile))
	}
	for _, s := range c.settings {
		if s.Required && strings.TrimSpace(values[s.Name]) == "" {
			errs = append(errs, Invalid(s.Name, "this setting is required"))
		}
	}
	err := errors.Join(errs...)
	if err == nil && t.Validate != nil {
		if err = t.Validate(c); err != nil && SettingErrors(err) == nil {
			err = Invalid(TypeSetting, "%v", err)
		}
	}
	return c, err
}

func (c Config) set(t *Type, key, value string, fromFile bool) error {
	s := Find(c.settings, key)
	switch {
	case s == nil:
		return unknownSetting(t.Name, key, c.settings)
	case value == "" || s.Kind != String && strings.TrimSpace(value) == "":
		return nil
	case s.FileOnly && !fromFile:
		return Invalid(key, "only cairn.toml can set this, because it refers to the machine's files")
	case !utf8.ValidString(key) || !utf8.ValidString(value):
		return Invalid(key, "the value is not valid UTF-8")
	}
	normal, err := s.normalize(value)
	if err != nil {
		return Invalid(key, "%v", err)
	}
	c.values[key] = normal
	return nil
}

func unknownSetting(typeName, key string, settings []Setting) error {
	switch first, _, _ := strings.Cut(key, "."); {
	case first == "transforms" || first == "predicates":
		return Invalid(key, "Kafka Connect's transforms and predicates are Java classes, which cairn cannot run")
	case key == "sasl.jaas.config" && Find(settings, "sasl.username") != nil:
		return Invalid(key, "set sasl.username and sasl.password instead, or the settings that begin with sasl.oauthbearer")
	case strings.Contains(key, ".converter"):
		return Invalid(key, "Kafka Connect's converters are Java classes, which cairn cannot run; keys and values are copied as bytes")
	}
	best, bestDistance := "", min(3, len(key)/2+1)
	for _, s := range settings {
		if d := distance(strings.ToLower(strings.NewReplacer("_", ".", "-", ".").Replace(key)), s.Name); d < bestDistance {
			best, bestDistance = s.Name, d
		}
	}
	if best != "" {
		return Invalid(key, "type %s has no such setting; did you mean %s?", typeName, best)
	}
	return Invalid(key, "type %s has no such setting", typeName)
}

// distance returns the Levenshtein distance of two strings, or a lower bound if it exceeds 3.
func distance(a, b string) int {
	if d := max(len(a)-len(b), len(b)-len(a)); d > 3 {
		return d
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// Has reports whether the user has set the setting to a value that is not empty.
func (c Config) Has(name string) bool {
	c.setting(name)
	return c.values[name] != ""
}

// String returns the value of a setting of any kind.
func (c Config) String(name string) string {
	if s := c.setting(name); c.values[name] == "" {
		return s.Default
	}
	return c.values[name]
}

// Int returns the value of an Int or Bytes setting.
func (c Config) Int(name string) int64 {
	n, _ := c.setting(name).number(c.String(name)) // Parse has validated it, unless it is empty
	return n
}

// Duration returns the value of a Duration setting.
func (c Config) Duration(name string) time.Duration { return time.Duration(c.Int(name)) }

// Bool returns the value of a Bool setting.
func (c Config) Bool(name string) bool { return strings.EqualFold(c.String(name), "true") }

// List returns the items of a List setting.
func (c Config) List(name string) []string { return splitList(c.String(name)) }

// Prefixed returns the settings whose keys begin with the prefix, by the rest of their keys.
func (c Config) Prefixed(prefix string) map[string]string {
	found := map[string]string{}
	for key, value := range c.values {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			found[rest] = value
		}
	}
	return found
}

func (c Config) setting(name string) *Setting {
	s := Find(c.settings, name)
	if s == nil {
		panic("the connector type has no setting " + name)
	}
	return s
}

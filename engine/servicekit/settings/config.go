package settings

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"cairn/engine/base/spelling"
)

// The keys under which a resource's name and type are validated. The type's is Kafka Connect's.
const (
	NameKey = "name"
	TypeKey = "connector.class"
)

// Mask stands for a secret in responses and logs.
const Mask = "[hidden]"

// Find returns the setting that describes a key, or nil. An exact name wins over a prefix.
func Find(settings []Setting, key string) (found *Setting) {
	for i := range settings {
		if s := &settings[i]; s.Matches(key) && (found == nil || s.Name == key || found.Name != key && len(s.Name) > len(found.Name)) {
			found = s
		}
	}
	return found
}

// Config is a validated configuration. Its methods return the default of an absent
// setting, or the zero value if there is no default. They panic for a name that the Schema lacks.
type Config struct {
	settings []Setting
	values   map[string]string
}

// Schema describes the settings of a kind of resource.
type Schema struct {
	// Name is the kind's name in messages.
	Name     string
	Settings []Setting
	// Validate, if not nil, checks what a Setting cannot express. It is called only if every single
	// value is valid. It returns an error of Invalid, or several of them joined.
	Validate func(Config) error
}

// Parse validates settings. fromFile tells whether they come from cairn.toml. The error joins one
// *SettingError for each wrong setting.
func (t Schema) Parse(values map[string]string, fromFile bool) (Config, error) {
	c := Config{t.Settings, map[string]string{}}
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(values)) {
		errs = append(errs, c.set(t.Name, key, values[key], fromFile))
	}
	for _, s := range c.settings {
		if s.Required && strings.TrimSpace(values[s.Name]) == "" {
			errs = append(errs, Invalid(s.Name, "this setting is required"))
		}
	}
	err := errors.Join(errs...)
	if err == nil && t.Validate != nil {
		err = t.Validate(c)
	}
	return c, err
}

func (c Config) set(kind, key, value string, fromFile bool) error {
	s := Find(c.settings, key)
	switch {
	case s == nil:
		return unknownSetting(kind, key, c.settings)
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
	var names []string
	for _, s := range settings {
		names = append(names, s.Name)
	}
	dotted := strings.ToLower(strings.NewReplacer("_", ".", "-", ".").Replace(key))
	if best := spelling.Closest(dotted, names, min(3, len(key)/2+1)); best != "" {
		return Invalid(key, "type %s has no such setting; did you mean %s?", typeName, best)
	}
	return Invalid(key, "type %s has no such setting", typeName)
}

// Settings returns the settings that the configuration can have.
func (c Config) Settings() []Setting { return c.settings }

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
		panic("the schema has no setting " + name)
	}
	return s
}

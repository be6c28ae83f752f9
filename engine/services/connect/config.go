package connect

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// Validate checks a configuration as Create would, and returns its type if that is known. The error
// joins a *settings.SettingError for each wrong setting. If the setting name refers to a connector, a mask
// stands for that connector's secret.
func (r *Runtime) Validate(config map[string]string) (*task.Type, error) {
	name := config[task.NameSetting]
	var old *connector
	if s := r.latest.Load(); s != nil {
		old = s.connectors[name]
	}
	typ, _, err := resolve(r.types(), name, config, old, false)
	return typ, err
}

// Masked returns a configuration with a mask in place of each secret. A setting that the type does
// not have may be a misspelled secret, so it is masked too.
func (r *Runtime) Masked(config map[string]string) map[string]string {
	settings := task.CommonSettings()
	if typ := r.typeOf(strings.TrimSpace(config[task.TypeSetting])); typ != nil {
		settings = typ.AllSettings()
	}
	masked, _ := splitSecrets(settings, config)
	return masked
}

func splitSecrets(known []settings.Setting, values map[string]string) (masked, secrets map[string]string) {
	masked, secrets = map[string]string{}, map[string]string{}
	for key, value := range values {
		if s := settings.Find(known, key); value != "" && (s == nil || s.Secret) {
			secrets[key], value = value, settings.Mask
		}
		masked[key] = value
	}
	return masked, secrets
}

// resolve validates a configuration, and returns its complete settings: with the name, and with the
// secrets of the old connector, which may be nil, in place of masks. The name may be empty if the
// configuration is not to be stored.
func resolve(types []*task.Type, name string, config map[string]string, old *connector, fromFile bool) (*task.Type, map[string]string, error) {
	typ, err := typeIn(types, config)
	if err != nil {
		return nil, nil, err
	}
	values := maps.Clone(config)
	values[task.TypeSetting] = typ.Name
	if err := checkSize(values); err != nil {
		return typ, nil, err
	}
	var errs []error
	if name != "" {
		if err := stored.CheckName(name); err != nil {
			errs = append(errs, settings.Invalid(task.NameSetting, "%v", err))
		} else if given := values[task.NameSetting]; given != "" && given != name {
			errs = append(errs, settings.Invalid(task.NameSetting, "%q differs from the connector's name, %s", given, name))
		}
		values[task.NameSetting] = name
	}
	if old != nil && old.Type != typ.Name {
		errs = append(errs, settings.Invalid(task.TypeSetting, "the type of a connector cannot change: delete %s first", name))
	}
	if err := unmask(typ, values, old); err != nil {
		return typ, nil, errors.Join(append(errs, err)...)
	}
	parsed, err := typ.Parse(values, fromFile)
	for _, e := range settings.SettingErrors(err) {
		e.Message = shorten(parsed.Redact(settings.Redact(typ.AllSettings(), values, e.Message)))
		errs = append(errs, e)
	}
	return typ, values, errors.Join(errs...)
}

func typeIn(types []*task.Type, config map[string]string) (*task.Type, error) {
	name := strings.TrimSpace(config[task.TypeSetting])
	if typ := findType(types, name); typ != nil {
		return typ, nil
	}
	var names []string
	for _, t := range types {
		names = append(names, t.Name)
	}
	switch known := strings.Join(names, ", "); {
	case name == "":
		return nil, settings.Invalid(task.TypeSetting, "the connector's type is required; the types are %s", known)
	case strings.Contains(name, ".") || strings.HasSuffix(name, "Connector"):
		return nil, settings.Invalid(task.TypeSetting, "%.200q is a Java class, which cairn cannot run; the types are %s", name, known)
	default:
		return nil, settings.Invalid(task.TypeSetting, "there is no type %.200q; the types are %s", name, known)
	}
}

func checkSize(values map[string]string) error {
	if len(values) > limits.ConnectorSettingsMax {
		return settings.Invalid(task.TypeSetting, "the connector has %d settings, and the limit is %d", len(values), limits.ConnectorSettingsMax)
	}
	size := len(stored.Marshal(values))
	if size <= limits.ConnectorConfigBytesMax {
		return nil
	}
	largest := slices.MaxFunc(slices.Sorted(maps.Keys(values)), func(a, b string) int { return len(a) + len(values[a]) - len(b) - len(values[b]) })
	return settings.Invalid(shorten(largest), "the connector's settings have %d bytes, and the limit is %d", size, limits.ConnectorConfigBytesMax)
}

// unmask replaces each mask in values by the old connector's secret. It refuses to do so if the
// secret would go to another destination, because a caller could then read it there.
func unmask(typ *task.Type, values map[string]string, old *connector) error {
	known := typ.AllSettings()
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(values)) {
		s := settings.Find(known, key)
		if s == nil || !s.Secret || strings.TrimSpace(values[key]) != settings.Mask {
			continue
		}
		if old == nil || old.secrets[key] == "" {
			errs = append(errs, settings.Invalid(key, "%s stands for a stored secret, but there is none: send the secret itself", settings.Mask))
		} else if changed := changedDestination(known, old.values(), values); changed != "" && !s.NeverSent {
			errs = append(errs, settings.Invalid(key, "send this secret again, because %s has changed", changed))
		} else {
			values[key] = old.secrets[key]
		}
	}
	return errors.Join(errs...)
}

func changedDestination(known []settings.Setting, before, after map[string]string) string {
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(after)), slices.Sorted(maps.Keys(before))) {
		s := settings.Find(known, key)
		if s == nil || !s.Destination || s.Secret && strings.TrimSpace(after[key]) == settings.Mask {
			continue
		}
		if cmp.Or(before[key], s.Default) != cmp.Or(after[key], s.Default) {
			return key
		}
	}
	return ""
}

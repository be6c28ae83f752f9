package connectrest

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
)

// The groups of settings.
const (
	commonGroup = "Common"
	ownGroup    = "Connector"
)

func (s *server) plugins(*http.Request) (response, error) {
	plugins := []object{}
	for _, t := range s.runtime.Types() {
		plugins = append(plugins, object{"class": t.Name, "type": t.Direction, "version": s.cfg.Version})
	}
	return ok(plugins, nil)
}

func (s *server) findPlugin(r *http.Request) (*task.Type, error) {
	for _, t := range s.runtime.Types() {
		if t.Name == r.PathValue("plugin") {
			return t, nil
		}
	}
	return nil, notFound("Unknown plugin %.200s. cairn runs only its built-in connector types, and no Java classes.", r.PathValue("plugin"))
}

// describedSettings returns the settings for a form. It has a prefix once for each key that uses it.
// A key that the type lacks is included as well, so that its error has a place.
func describedSettings(t *task.Type, config map[string]string) []settings.Setting {
	all := t.AllSettings()
	described := slices.DeleteFunc(slices.Clone(all), func(s settings.Setting) bool {
		return strings.HasSuffix(s.Name, ".") || s.FileOnly && config[s.Name] == ""
	})
	for _, key := range slices.Sorted(maps.Keys(config)) {
		var extra settings.Setting
		if s := settings.Find(all, key); s != nil {
			extra = *s
		}
		if extra.Name != key {
			extra.Name = key
			described = append(described, extra)
		}
	}
	return described
}

// definitionOf describes the setting at the given index of describedSettings.
func definitionOf(s *settings.Setting, index int) object {
	group, order, importance := commonGroup, index+1, "MEDIUM"
	if common := len(task.CommonSettings()); index >= common {
		group, order = ownGroup, index-common+1
	}
	required := s.Required || s.Name == task.NameSetting || s.Name == task.TypeSetting
	if required {
		importance = "HIGH"
	}
	return object{
		"name": s.Name, "type": configType(s), "required": required, "default_value": nullIfEmpty(s.Default), "importance": importance,
		"documentation": s.Doc, "group": group, "order_in_group": order, "width": "MEDIUM", "display_name": s.Name, "dependents": []string{},
	}
}

// configType returns the name in Kafka's ConfigDef.Type. Sizes and durations may have units.
func configType(s *settings.Setting) string {
	switch {
	case s.Secret:
		return "PASSWORD"
	case s.Kind == settings.Int:
		return "LONG"
	case s.Kind == settings.Bool:
		return "BOOLEAN"
	case s.Kind == settings.List:
		return "LIST"
	}
	return "STRING"
}

func nullIfEmpty(text string) any {
	if text == "" {
		return nil
	}
	return text
}

func (s *server) pluginConfig(r *http.Request) (response, error) {
	t, err := s.findPlugin(r)
	if err != nil {
		return response{}, err
	}
	var definitions []object
	for i, setting := range describedSettings(t, nil) {
		definitions = append(definitions, definitionOf(&setting, i))
	}
	return ok(definitions, nil)
}

func (s *server) validate(r *http.Request) (response, error) {
	var body configBody
	if err := readBody(r, &body); err != nil {
		return response{}, err
	}
	config, err := body.config()
	if err != nil {
		return response{}, err
	}
	t, err := s.findPlugin(r)
	if err != nil {
		return response{}, err
	}
	if config[task.TypeSetting] = cmp.Or(config[task.TypeSetting], t.Name); config[task.TypeSetting] != t.Name {
		return response{}, route.Invalid("%s is %.200s, but the URL names the type %s", task.TypeSetting, config[task.TypeSetting], t.Name)
	}
	_, err = s.runtime.Validate(config)
	wrong := settings.SettingErrors(err)
	if err != nil && len(wrong) == 0 {
		return response{}, err
	}
	if config[task.NameSetting] == "" {
		wrong = append(wrong, &settings.SettingError{Setting: task.NameSetting, Message: "this setting is required"})
	}
	return ok(validationOf(t, s.runtime.Masked(config), wrong), nil)
}

func validationOf(t *task.Type, masked map[string]string, wrong []*settings.SettingError) object {
	described, messages := describedSettings(t, masked), map[string][]string{}
	for _, e := range wrong {
		if slices.ContainsFunc(described, func(s settings.Setting) bool { return s.Name == e.Setting }) {
			messages[e.Setting] = append(messages[e.Setting], e.Message)
		} else {
			messages[task.TypeSetting] = append(messages[task.TypeSetting], e.Error())
		}
	}
	var configs []object
	for i, s := range described {
		value := cmp.Or(masked[s.Name], s.Default)
		if settings.Find(t.AllSettings(), s.Name) == nil {
			value = settings.Mask // it may be a secret under a misspelled name
		}
		configs = append(configs, object{"definition": definitionOf(&s, i), "value": object{
			"name": s.Name, "value": nullIfEmpty(value), "recommended_values": append([]string{}, s.OneOf...),
			"errors": append([]string{}, messages[s.Name]...), "visible": true,
		}})
	}
	return object{"name": t.Name, "error_count": len(wrong), "groups": []string{commonGroup, ownGroup}, "configs": configs}
}

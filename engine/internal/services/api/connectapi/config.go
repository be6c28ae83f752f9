package connectapi

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/task"
)

// ConnectorTypes lists the connector types.
type ConnectorTypes struct {
	Items []ConnectorType `json:"items"`
}

// ConnectorType describes a kind of connector.
type ConnectorType struct {
	Name      string             `json:"name"`
	Doc       string             `json:"doc"`
	Direction string             `json:"direction" enum:"source,sink"`
	Placement string             `json:"placement" enum:"once,every-node,machine" doc:"Where its tasks run. Only cairn.toml can define a connector for one machine."`
	Settings  []ConnectorSetting `json:"settings"`
}

// ConnectorSetting describes a setting of a connector type.
type ConnectorSetting struct {
	Name     string   `json:"name" doc:"A name that ends in a dot stands for all keys with that prefix."`
	Kind     string   `json:"kind" doc:"The syntax of the value: string, int, boolean, duration, bytes, list, topic or address."`
	Default  string   `json:"default,omitempty"`
	Doc      string   `json:"doc"`
	Required bool     `json:"required"`
	Secret   bool     `json:"secret"`
	FileOnly bool     `json:"file_only" doc:"Only cairn.toml can set it."`
	Choices  []string `json:"choices" doc:"The allowed values, unless the list is empty."`
}

func (c routes) listTypes(context.Context, *struct{}) (ConnectorTypes, error) {
	out := ConnectorTypes{[]ConnectorType{}}
	for _, t := range c.runtime.Types() {
		described := ConnectorType{Name: t.Name, Doc: t.Doc, Direction: string(t.Direction), Placement: string(t.Placement)}
		for _, s := range slices.Concat(t.Settings, task.CommonSettings()) {
			if s.Name != task.NameSetting && s.Name != task.TypeSetting {
				described.Settings = append(described.Settings, ConnectorSetting{
					s.Name, cmp.Or(string(s.Kind), "string"), s.Default, s.Doc, s.Required, s.Secret, s.FileOnly, append([]string{}, s.OneOf...),
				})
			}
		}
		out.Items = append(out.Items, described)
	}
	return out, nil
}

// ConnectorConfig is the definition of a connector.
type ConnectorConfig struct {
	Name   string            `json:"name"`
	Type   string            `json:"type"`
	Config map[string]string `json:"config" doc:"The settings as they were given. A secret has the value [hidden]."`
}

func configOf(info connect.Info, err error) (ConnectorConfig, error) {
	config := map[string]string{}
	maps.Copy(config, info.Config)
	delete(config, task.NameSetting)
	delete(config, task.TypeSetting)
	return ConnectorConfig{info.Name, info.Type, config}, ProblemOf(err)
}

// ConnectorSettings is a connector's type with its settings.
type ConnectorSettings struct {
	Type   string            `json:"type" minLength:"1"`
	Config map[string]string `json:"config,omitempty" doc:"The value [hidden] keeps the connector's stored secret."`
}

// merged returns the settings in the runtime's form, in which the type is one of them.
func (s *ConnectorSettings) merged() (map[string]string, error) {
	config := map[string]string{task.TypeSetting: s.Type}
	if maps.Copy(config, s.Config); config[task.TypeSetting] != s.Type {
		return nil, ProblemOf(task.Invalid(task.TypeSetting, "the setting differs from the type %q", s.Type))
	}
	return config, nil
}

// ConnectorCreation is the body of a request to create a connector.
type ConnectorCreation struct {
	Name string `json:"name" minLength:"1"`
	ConnectorSettings
	Target string `json:"target,omitempty" enum:"RUNNING,PAUSED,STOPPED" default:"RUNNING"`
}

func (c routes) create(ctx context.Context, in *struct{ Body ConnectorCreation }) (ConnectorConfig, error) {
	config, err := in.Body.merged()
	if err != nil {
		return ConnectorConfig{}, err
	}
	return configOf(c.runtime.Create(ctx, in.Body.Name, config, connect.State(in.Body.Target)))
}

func (c routes) getConfig(ctx context.Context, in *ConnectorName) (ConnectorConfig, error) {
	return configOf(c.runtime.Get(ctx, in.Name))
}

func (c routes) replaceConfig(ctx context.Context, in *struct {
	ConnectorName
	Body ConnectorSettings
},
) (ConnectorConfig, error) {
	config, err := in.Body.merged()
	if err == nil {
		_, err = c.runtime.Get(ctx, in.Name)
	}
	if err != nil {
		return ConnectorConfig{}, ProblemOf(err)
	}
	info, _, err := c.runtime.Put(ctx, in.Name, config)
	return configOf(info, err)
}

// ConnectorUpdate is the body of a request to change some of a connector's settings.
type ConnectorUpdate struct {
	Set   map[string]string `json:"set,omitempty"`
	Unset []string          `json:"unset,omitempty" doc:"The settings that return to their defaults."`
}

func (c routes) updateConfig(ctx context.Context, in *struct {
	ConnectorName
	Body ConnectorUpdate
},
) (ConnectorConfig, error) {
	info, err := c.runtime.Get(ctx, in.Name)
	if err != nil {
		return ConnectorConfig{}, ProblemOf(err)
	}
	patch := map[string]*string{}
	for key, value := range in.Body.Set {
		patch[key] = &value
	}
	for _, key := range in.Body.Unset {
		if patch[key] != nil {
			return ConnectorConfig{}, ProblemOf(task.Invalid(key, "the request both sets and unsets this setting"))
		}
		if _, set := info.Config[key]; !set && !c.hasSetting(info.Type, key) {
			return ConnectorConfig{}, ProblemOf(task.Invalid(key, "type %s has no such setting", info.Type))
		}
		patch[key] = nil
	}
	return configOf(c.runtime.Patch(ctx, in.Name, patch))
}

func (c routes) hasSetting(typeName, key string) bool {
	return slices.ContainsFunc(c.runtime.Types(), func(t *task.Type) bool { return t.Name == typeName && task.Find(t.AllSettings(), key) != nil })
}

// ConnectorTest is the result of a test.
type ConnectorTest struct {
	OK     bool             `json:"ok" doc:"Whether every check has passed."`
	Checks []ConnectorCheck `json:"checks"`
}

// ConnectorCheck is one step of a test.
type ConnectorCheck struct {
	Name  string `json:"name"`
	OK    bool   `json:"ok"`
	Error string `json:"error,omitempty"`
	Note  string `json:"note,omitempty"`
}

func testOf(checks []task.Check, err error) (ConnectorTest, error) {
	out := ConnectorTest{OK: true, Checks: []ConnectorCheck{}}
	for _, c := range checks {
		check := ConnectorCheck{Name: c.Name, OK: c.Err == nil, Note: c.Note}
		if c.Err != nil {
			out.OK, check.Error = false, c.Err.Error()
		}
		out.Checks = append(out.Checks, check)
	}
	return out, ProblemOf(err)
}

func (c routes) testStored(ctx context.Context, in *ConnectorName) (ConnectorTest, error) {
	return testOf(c.runtime.Test(ctx, in.Name, nil))
}

// ConnectorDraft is the body of a request to test settings.
type ConnectorDraft struct {
	Name string `json:"name,omitempty" doc:"The connector whose stored secrets replace [hidden]."`
	ConnectorSettings
}

func (c routes) testConfig(ctx context.Context, in *struct{ Body ConnectorDraft }) (ConnectorTest, error) {
	config, err := in.Body.merged()
	if err != nil {
		return ConnectorTest{}, err
	}
	return testOf(c.runtime.Test(ctx, in.Body.Name, config))
}

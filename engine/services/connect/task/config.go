package task

import (
	"errors"
	"time"

	"cairn/engine/servicekit/settings"
)

// The settings that every connector has.
const (
	NameSetting        = settings.NameKey
	TypeSetting        = settings.TypeKey
	TasksSetting       = "tasks.max"
	DeadLettersSetting = "errors.deadletterqueue.topic.name"
	StallSetting       = "stall.timeout.ms"
)

// CommonSettings returns the settings that every connector has.
func CommonSettings() []settings.Setting {
	return []settings.Setting{
		{Name: NameSetting, Doc: "The connector's name."},
		{Name: TypeSetting, Doc: "The connector's type."},
		{Name: TasksSetting, Kind: settings.Int, Default: "1", Min: 1, Doc: "Ignored, because the type determines the number of tasks. It is accepted for Kafka Connect's tools."},
		{Name: DeadLettersSetting, Kind: settings.Topic, Default: "_dead_letters", Doc: "The topic for records that the connector cannot deliver. It is created when first needed."},
		{Name: StallSetting, Kind: settings.Duration, Default: "15m", Min: int64(time.Second), Max: int64(365 * 24 * time.Hour), Doc: "How long a backlog may make no progress before the finding connector-stalled reports it."},
	}
}

// AllSettings returns the common settings, followed by the type's own.
func (t *Type) AllSettings() []settings.Setting { return append(CommonSettings(), t.Settings...) }

// Parse validates a connector's settings. fromFile tells whether they come from cairn.toml. The error
// joins one *settings.SettingError for each wrong setting.
func (t *Type) Parse(values map[string]string, fromFile bool) (settings.Config, error) {
	schema := settings.Schema{Name: t.Name, Settings: t.AllSettings(), Validate: t.Validate}
	if t.Placement == Machine && !fromFile {
		schema.Validate = nil
		c, err := schema.Parse(values, fromFile)
		return c, errors.Join(settings.Invalid(TypeSetting, "a %s connector reads from one machine, so only that machine's cairn.toml can define it", t.Name), err)
	}
	c, err := schema.Parse(values, fromFile)
	if err != nil && settings.SettingErrors(err) == nil {
		err = settings.Invalid(TypeSetting, "%v", err)
	}
	return c, err
}

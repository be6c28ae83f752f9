package kafkaops

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api/kafkaadmin"
	"cairn/engine/api/quantity"
	"cairn/engine/api/retry"
)

// settingFlags are the flags --config and --unset.
type settingFlags struct {
	set, unset *[]string
	Changes    map[string]*string // nil resets a setting
}

// AddSettingFlags adds the flags that change settings.
func AddSettingFlags(c *cobra.Command, of string) *settingFlags {
	return &settingFlags{
		set:   c.Flags().StringArray("config", nil, of+" setting as name=value (repeatable)"),
		unset: c.Flags().StringArray("unset", nil, of+" setting to reset to its default (repeatable)"),
	}
}

// Parse validates the flags and sets Changes. It is a command's PreRunE.
func (f *settingFlags) Parse(*cobra.Command, []string) (err error) {
	if f.Changes, err = Assignments(*f.set); err != nil {
		return err
	}
	for _, name := range *f.unset {
		if f.Changes[name] != nil {
			return cli.Usage("%s is in both --config and --unset", name)
		}
		f.Changes[name] = nil
	}
	if len(f.Changes) == 0 {
		return cli.Usage("nothing to change: use --config or --unset")
	}
	return nil
}

// DescribeSettings returns the settings of one resource, sorted by name.
func DescribeSettings(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string) ([]kafkaadmin.Setting, error) {
	list, err := kafkaadmin.DescribeSettings(ctx, client, kind, name, false)
	return list, Named(err)
}

// TopicSetting returns the value of a topic's setting, or "" if it cannot be read.
func TopicSetting(ctx context.Context, client *kgo.Client, topic, name string) string {
	list, err := kafkaadmin.DescribeSettings(ctx, client, kmsg.ConfigResourceTypeTopic, topic, false, name)
	if err != nil || len(list) == 0 {
		return ""
	}
	return SettingValue(list[0])
}

// SettingValue returns a setting's value for printing.
func SettingValue(s kafkaadmin.Setting) string {
	switch {
	case s.IsSensitive:
		return "(hidden)"
	case s.Value == nil:
		return ""
	}
	return *s.Value
}

// AlterSettings changes settings of one resource atomically. A nil value resets a setting.
func AlterSettings(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string, changes map[string]*string) error {
	return Named(retry.Do(ctx, func() error { return kafkaadmin.AlterSettings(ctx, client, kind, name, changes, false) }))
}

// Assignments parses arguments of the form setting=value.
func Assignments(texts []string) (map[string]*string, error) {
	m := make(map[string]*string, len(texts))
	for _, text := range texts {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, cli.Usage("--config %q, want setting=value", text)
		}
		value = quantity.WithoutUnit(name, value)
		m[name] = &value
	}
	return m, nil
}

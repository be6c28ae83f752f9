package kafkaops

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/base/backoff"
	"cairn/engine/base/quantity"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/loss"
	"cairn/engine/kafka/retry"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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

// ConfirmSettings validates a change of topic or broker settings, and then calls cli.ConfirmLoss.
func ConfirmSettings(c *cobra.Command, client *kgo.Client, kind kmsg.ConfigResourceType, name string, changes map[string]*string) error {
	ctx := c.Context()
	if err := retry.Do(ctx, func() error { return kafkaadmin.AlterSettings(ctx, client, kind, name, changes, true) }); err != nil {
		return Named(err)
	}
	all := loss.OfSettings(ctx, client, kind, name, changes, time.Now())
	loss.AddGroups(ctx, client, all)
	if len(all) == 1 && !all[0].Warns() {
		cli.Note(c, "%s", all[0])
	}
	return cli.ConfirmLoss(c, all...)
}

// RetentionOf returns a topic's retention in words, or "" if the user may not read it.
func RetentionOf(ctx context.Context, client *kgo.Client, topic string) string {
	return RetentionsOf(ctx, client, topic)[topic]
}

// RetentionsOf is RetentionOf for several topics.
func RetentionsOf(ctx context.Context, client *kgo.Client, topics ...string) map[string]string {
	words := map[string]string{}
	// A broker may not know a new topic yet.
	for attempt := 0; len(topics) > 0 && attempt < 3 && backoff.Sleep(ctx, time.Duration(attempt)*50*time.Millisecond); attempt++ {
		maps.Copy(words, loss.RetentionOf(ctx, client, topics...))
		topics = slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return words[topic] != "" })
	}
	return words
}

// AcceptAssignments lets a command with --config take its settings as arguments too, as the commands
// for connectors do. The first argument is always a name, unless the command needs none.
func AcceptAssignments(c *cobra.Command) *cobra.Command {
	check, run := c.Args, c.RunE
	split := func(args []string) (names, settings []string) {
		for i, arg := range args {
			if strings.Contains(arg, "=") && (i > 0 || check(c, nil) == nil) {
				settings = append(settings, arg)
			} else {
				names = append(names, arg)
			}
		}
		return names, settings
	}
	c.Args = func(c *cobra.Command, args []string) error {
		names, settings := split(args)
		for _, setting := range settings {
			_ = c.Flags().Set("config", setting) // it accepts any string
		}
		return check(c, names)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		names, _ := split(args)
		return run(c, names)
	}
	return c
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

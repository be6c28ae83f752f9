package kafkaops

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/internal/cli"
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

// DescribedSetting is a setting as a broker reports it.
type DescribedSetting = kmsg.DescribeConfigsResponseResourceConfig

// DescribeSettings returns the settings of one resource, sorted by name.
func DescribeSettings(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string) (list []DescribedSetting, _ error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		if err := ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		list = append(list, r.Configs...)
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Name < list[j].Name })
	return list, nil
}

// SettingValue returns a setting's value for printing.
func SettingValue(s DescribedSetting) string {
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
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, setting := range slices.Sorted(maps.Keys(changes)) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: setting, Value: changes[setting]}
		if change.Value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	return retry.Do(ctx, func() error {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, r := range response.Resources {
			err = errors.Join(err, ResponseError(r.ErrorCode, r.ErrorMessage))
		}
		return err
	})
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

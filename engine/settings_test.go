package engine_test

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/settings"
)

// A test that shows what a setting of Kafka does names it in its comment, behind "Settings:", as do
// TestStorageSettingsHold and others. Defaults of topic settings are tested all together, by
// settings.TestDefaultsReachTopics.
const settingsMark = "Settings:"

// settingsOf are the settings that a test's comment names.
func settingsOf(comment string) (names []string) {
	_, list, _ := strings.Cut(comment, settingsMark)
	for word := range strings.FieldsSeq(list) {
		names = append(names, strings.TrimRight(word, ",."))
		if !strings.HasSuffix(word, ",") {
			break
		}
	}
	return names
}

// Whatever is marked as effective is shown to be so by a test. One that nobody has tested may as
// well do nothing, and some did.
func TestEveryEffectiveSettingIsTested(t *testing.T) {
	tests := map[string][]string{}
	if err := filepath.WalkDir(".", gather(tests)); err != nil {
		t.Fatal(err)
	}
	effective := map[string]bool{}
	for _, name := range settings.TopicNames() {
		d, _ := settings.TopicDefinition(name)
		effective[name] = d.Effect != settings.NoEffect
	}
	for _, name := range settings.BrokerNames() {
		if d, _ := settings.BrokerDefinition(name); d.Effect != settings.NoEffect && !defaultOfATopic(name) {
			effective[name] = true
		}
	}
	for _, e := range settings.NewBroker(settings.NewStatic(nil, nil), nil, nil).DescribeGroup(nil, nil) {
		effective[e.Name] = e.Effect != settings.NoEffect
	}
	if len(effective) < 50 {
		t.Fatalf("only %d settings: the walk is broken", len(effective))
	}
	for name, holds := range effective {
		if holds && len(tests[name]) == 0 {
			t.Errorf("no test shows what %s does: write one and name the setting in its comment, or mark it as without effect", name)
		}
	}
	for name, where := range tests {
		if !effective[name] {
			t.Errorf("%v name %s, which is no setting with an effect", where, name)
		}
	}
}

// defaultOfATopic reports whether a broker setting is no more than the default of a topic's
// setting.
func defaultOfATopic(name string) bool {
	return slices.ContainsFunc(settings.TopicNames(), func(topic string) bool {
		d, _ := settings.TopicDefinition(topic)
		return topic != name && slices.Contains(d.Synonyms, name)
	})
}

// gather notes the settings that the tests of a directory name, and where.
func gather(tests map[string][]string) fs.WalkDirFunc {
	return func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		comments, err := testsOf(path)
		for where, comment := range comments {
			for _, name := range settingsOf(comment) {
				tests[name] = append(tests[name], where)
			}
		}
		return err
	}
}

package settings

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Group settings, as shown by kafka-configs.sh --entity-type groups. They apply to consumer groups
// (KIP-848), share groups (KIP-932) and streams groups (KIP-1071). cairn has no streams groups. It
// stores and describes their settings, and documents them as having no effect.

// SourceGroup is the source of a value that is set on one group.
const SourceGroup Source = 8

//go:embed kafka_group.tsv
var groupTable string

// cairnGroupTable defines cairn's own group settings, in the format of Kafka's table.
const cairnGroupTable = ShareProgressTimeout + "\tLONG\t60000\t[0,...]\t\n"

var (
	groupDefinitions = load(groupTable, cairnGroupTable, groupNotes, true)
	groupNames       = slices.Sorted(maps.Keys(groupDefinitions))
)

// DescribeGroup describes the group settings, sorted by name. A non-empty list of names in the last
// argument limits the result to those settings.
func (b *Broker) DescribeGroup(overrides map[string]string, only []string) []Entry {
	var entries []Entry
	for _, name := range filter(groupNames, only) {
		d := groupDefinitions[name]
		e := Entry{Name: name, Type: d.Type, Doc: d.Doc, Effect: d.Effect}
		if v, ok := overrides[name]; ok {
			e.Synonyms = append(e.Synonyms, Synonym{Name: name, Value: &v, Source: SourceGroup})
		}
		if len(d.Synonyms) > 0 {
			e.Synonyms = append(e.Synonyms, b.synonyms(d.Synonyms[0], 0)...)
		} else {
			e.Synonyms = append(e.Synonyms, Synonym{Name: name, Value: &d.Default, Source: SourceDefault})
		}
		e.Value, e.Source = e.Synonyms[0].Value, e.Synonyms[0].Source
		entries = append(entries, e)
	}
	return entries
}

// ValidateGroup validates a group's complete new set of overrides against their types and against
// the broker's minimum and maximum settings (GroupConfig.validate).
func (b *Broker) ValidateGroup(overrides map[string]string) error {
	for _, name := range sortedKeys(overrides) {
		d := groupDefinitions[name]
		if d == nil {
			return &Invalid{Name: name, text: "Unknown group config name: " + name}
		}
		p, err := d.accept(overrides[name])
		if err != nil {
			return err
		}
		kind, rest, _ := strings.Cut(name, ".")
		rest = strings.TrimPrefix(rest, "num.")
		for _, bound := range []struct {
			setting, text string
			broken        func(bound int64) bool
		}{
			{"group." + kind + ".min." + rest, "greater", func(least int64) bool { return p.number < least }},
			{"group." + kind + ".max." + rest, "less", func(most int64) bool { return p.number > most }},
		} {
			if brokerDefinitions[bound.setting] != nil && bound.broken(b.Int(bound.setting)) {
				return &Invalid{Name: name, text: fmt.Sprintf("%s must be %s than or equal to %s", name, bound.text, bound.setting)}
			}
		}
	}
	return nil
}

package subjects

import (
	"strings"
	"testing"

	"cairn/engine/api"
)

const (
	pumpWithMap     = `syntax = "proto3"; message Pump { map<string, string> labels = 1; message Started {} }`
	pumpWithEntries = `syntax = "proto3"; message Pump { repeated .Pump.LabelsEntry labels = 1;
		message LabelsEntry { option map_entry = true; string key = 1; string value = 2; } message Started {} }`
)

func TestBothSpellingsOfAMapAreOneSchema(t *testing.T) {
	for first, second := range map[string]string{pumpWithMap: pumpWithEntries, pumpWithEntries: pumpWithMap} {
		var l topic
		l.register(t, "s", api.NewSchema{Type: "PROTOBUF", Schema: first})
		if v, code := l.register(t, "s", api.NewSchema{Type: "PROTOBUF", Schema: second}); code != 0 || v.ID != 1 || v.Text != first {
			t.Fatalf("code %d in\n%s", code, &l)
		}
		for _, c := range []struct {
			old, changed string
			want         Code
		}{{"Started {}", "Started { bool b = 1; }", 0}, {"string", "int32", Incompatible}} {
			if _, code := l.register(t, "s", api.NewSchema{Type: "PROTOBUF", Schema: strings.Replace(second, c.old, c.changed, 1)}); code != c.want {
				t.Errorf("%s: code %d in\n%s", c.changed, code, &l)
			}
		}
	}
}

func TestDescriptorKeepsItsMessageIndexes(t *testing.T) {
	var l topic
	descriptor, _ := l.Serialized(&Schema{Format: "PROTOBUF", Text: pumpWithMap})
	l.register(t, "s", api.NewSchema{Type: "PROTOBUF", Schema: descriptor})
	stored, _ := l.compacted().ByID(1)
	if again, _ := l.Serialized(stored); again != descriptor || !strings.Contains(stored.Text, "map_entry") {
		t.Errorf("the schema is served as\n%s", stored.Text)
	}
	// An earlier release reads only "schema", and drops the other text when it rewrites the record.
	v, _ := l.Version("s", 1, false)
	earlier := &Version{Schema: &Schema{ID: 1, GUID: v.GUID, Format: v.Format, Text: v.recordText()}, Subject: "s", Number: 1, Deleted: true}
	l.Apply(earlier.record())
	if !strings.Contains(earlier.Text, "map<") || l.Redefined() != 0 {
		t.Errorf("an earlier release reads\n%s\nand ID %d is redefined", earlier.Text, l.Redefined())
	}
}

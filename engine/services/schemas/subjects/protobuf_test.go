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
	for _, normalize := range []bool{false, true} {
		var l topic
		descriptor, _ := l.Serialized(&Schema{Format: "PROTOBUF", Text: pumpWithMap})
		l.register(t, "s", api.NewSchema{Type: "PROTOBUF", Schema: descriptor, Normalize: normalize})
		stored, _ := l.compacted().ByID(1)
		if again, _ := l.Serialized(stored); again != descriptor || !stored.HasIndexedMaps() || strings.Contains(stored.Text, "map_entry") {
			t.Errorf("the schema is served as\n%s", stored.Text)
		}
		if text, _ := l.TextWithEntries(stored); !strings.Contains(text, "map_entry") {
			t.Errorf("Java gets\n%s", text)
		}
	}
}

func TestClientsThatCountDifferentlyShareNoID(t *testing.T) {
	const started, both = "message Started {}", "message Started {} message Stopped {}"
	var l topic
	descriptorOf := func(text string) string {
		descriptor, _ := l.Serialized(&Schema{Format: "PROTOBUF", Text: text})
		return descriptor
	}
	python := api.NewSchema{Type: "PROTOBUF", Schema: descriptorOf(strings.Replace(pumpWithMap, started, both, 1))}
	java := api.NewSchema{Type: "PROTOBUF", Schema: strings.Replace(pumpWithEntries, started, both, 1)}
	normalizing := java
	normalizing.Normalize = true
	reordered := api.NewSchema{
		Type: "PROTOBUF", Normalize: true, Schema: descriptorOf(`syntax = "proto3"; message Pump { ` + both + ` map<string, string> labels = 1; }`),
	}
	l.register(t, "s", python)
	if _, err := l.Find("s", &normalizing, false); CodeOf(err) != SchemaNotFound || !strings.Contains(err.Error(), "normalize.schemas") {
		t.Errorf("a lookup: %v", err)
	}
	for i, c := range []struct {
		subject string
		schema  api.NewSchema
		id      int32
	}{
		{"s", normalizing, 2}, {"s", python, 1}, {"s", java, 1}, {"s", normalizing, 2},
		{"t", normalizing, 2}, {"u", python, 1}, {"u", reordered, 3},
	} {
		if v, code := l.register(t, c.subject, c.schema); code != 0 || v.ID != c.id {
			t.Fatalf("request %d: code %d in\n%s", i, code, &l)
		}
	}
	if second, _ := l.ByID(2); second.countingOf(false) != unknownCounting {
		t.Errorf("the second schema is\n%s", second.Text)
	} else if found, _ := l.ByGUID(second.GUID); found != second {
		t.Errorf("its GUID names ID %d", found.ID)
	}
}

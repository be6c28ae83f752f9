package canonical

import (
	"testing"

	"cairn/engine/format/schemafmt"
)

func parseProtobuf(t *testing.T, text string) *schemafmt.Schema {
	t.Helper()
	s, err := schemafmt.Parse(schemafmt.Source{Format: schemafmt.Protobuf, Text: text})
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return s
}

func TestEquivalentProtobuf(t *testing.T) {
	const (
		never, normalized, always = 0, 1, 2

		short = `map<string, M> by_id = 1;`
		java  = `repeated .p.M.ByIdEntry by_id = 1 [json_name = "byId"]; message ByIdEntry { option map_entry = true; string key = 1; .p.M value = 2; }`
		oneof = `oneof o { bool x = 8; bool y = 9; }`
	)
	for _, c := range []struct {
		first, second string
		equal         int
	}{
		{short, java, always},
		{short + `message N {}`, java + `message N {}`, always},
		{oneof + `int32 a = 1;`, `int32 a = 1;` + oneof, always},
		{`optional int32 a = 1; int32 b = 2;`, `oneof _a { int32 a = 1; } int32 b = 2;`, always},
		{`reserved 1, 4 to 6;`, `reserved 1; reserved 4 to 6;`, always},
		{`enum E { A = 0; } message N {}`, `message N {} enum E { A = 0; }`, always},
		{short + `message N {}`, `message N {}` + short, normalized},
		{`int32 a = 1; int32 b = 2;`, `int32 b = 2; int32 a = 1;`, normalized},
		{oneof + `oneof q { bool z = 1; }`, `oneof q { bool z = 1; } oneof o { bool y = 9; bool x = 8; }`, normalized},
		{`reserved 5, 1; reserved "b", "a";`, `reserved 1, 5; reserved "a", "b";`, normalized},
		{`enum E { A = 0; C = 2; B = 1; reserved 9, 7; }`, `enum E { A = 0; B = 1; C = 2; reserved 7, 9; }`, normalized},
		{`message A {} message B {}`, `message B {} message A {}`, never},
		{`optional int32 a = 1;`, `oneof o { int32 a = 1; }`, never},
		{`optional int32 a = 1;`, `int32 a = 1;`, never},
		{oneof, `oneof o { bool x = 8; } bool y = 9;`, never},
		{short, `map<int32, M> by_id = 1;`, never},
		{short, `repeated ByIdEntry by_id = 1; message ByIdEntry { string key = 1; M value = 2; }`, never},
		{`enum E { A = 0; B = 1; }`, `enum E { A = 0; B = 2; }`, never},
	} {
		first := parseProtobuf(t, `syntax = "proto3"; package p; message M {`+c.first+`}`).Protobuf()
		second := parseProtobuf(t, `syntax = "proto3"; package p; message M {`+c.second+`}`).Protobuf()
		for normalize, want := range map[bool]bool{false: c.equal == always, true: c.equal != never} {
			if a, b := EquivalentProtobuf(first, normalize), EquivalentProtobuf(second, normalize); (a == b) != want {
				t.Errorf("normalize=%t: want equal=%t, got\n%s\n%s", normalize, want, a, b)
			}
		}
	}
}

func TestDeclaredEntriesGiveTheSameDescriptor(t *testing.T) {
	if n := MessagesAfterMap(parseProtobuf(t, `message M { message N {} map<int32, N> a = 1; }`).Protobuf()); n != 0 {
		t.Errorf("%d messages follow the map", n)
	}
	const body = `message O { message M { message First {} map<int32, M> a_b = 1; message Third {} map<string, bytes> c = 2; } }`
	for _, syntax := range []string{``, `syntax = "proto3"; package p;`, `edition = "2023";`} {
		printed, serialized := protobufForms(t, syntax+body)
		text := ProtobufWithEntries(parseProtobuf(t, serialized).Protobuf())
		if again, got := protobufForms(t, text); text == printed || again != printed || got != serialized {
			t.Errorf("the descriptor or its GUID has changed in\n%s", text)
		}
	}
}

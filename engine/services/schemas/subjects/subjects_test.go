package subjects

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/api"
)

// topic is a state together with its records.
type topic struct {
	State
	records []Record
}

func (l *topic) add(records []Record, err error) Code {
	for _, r := range records {
		l.records = append(l.records, r)
		l.Apply(r)
	}
	return CodeOf(err)
}

func (l *topic) remove(_ []int32, records []Record, err error) Code { return l.add(records, err) }

func (l *topic) register(t *testing.T, subject string, q api.NewSchema) (*Version, Code) {
	v, records, err := l.Register(t.Context(), subject, &q)
	return v, l.add(records, err)
}

// compacted returns what a node reads after superseded records and tombstones have been removed.
func (l *topic) compacted() *topic {
	out := &topic{}
	for i, r := range l.records {
		if r.Value != nil && !slices.ContainsFunc(l.records[i+1:], func(later Record) bool { return string(later.Key) == string(r.Key) }) {
			out.add([]Record{r}, nil)
		}
	}
	return out
}

func (l *topic) String() string {
	text := fmt.Sprintln(l.highestID, l.Len(), l.guids.Len(), l.uses.Len(), l.referrers.Len(), l.Bytes, l.Skipped)
	for _, v := range l.versions.All("") {
		text += fmt.Sprintln(string(v.record().Value), l.Config(v.Subject).Level, l.Mode(v.Subject))
	}
	return text
}

func TestCompactionChangesNothingAndNoIDIsReused(t *testing.T) {
	for seed := range uint64(20) {
		r, l, given := rand.New(rand.NewPCG(seed, 0)), &topic{}, map[int32]GUID{}
		for range 200 {
			switch subject := []string{"a", "ab", "b"}[r.IntN(3)]; r.IntN(8) {
			case 0, 1:
				l.remove(l.DeleteVersion(subject, 1+r.Int32N(4), r.IntN(2) == 0))
			case 2, 3:
				l.remove(l.DeleteSubject(subject, r.IntN(2) == 0))
			case 4:
				l.add(l.Configure(subject, Change{SchemaSettings: api.SchemaSettings{Compatibility: []string{"none", "FULL", "default"}[r.IntN(3)]}}))
			case 5:
				before := l.String()
				if l = l.compacted(); l.String() != before {
					t.Fatalf("seed %d: before the compaction:\n%safterwards:\n%s", seed, before, l)
				}
			default:
				q := api.NewSchema{Schema: fmt.Sprintf(`{"type":"int","doc":"%d"}`, r.IntN(6))}
				if r.IntN(5) == 0 {
					q.References = []api.SchemaReference{{Name: "a", Subject: "a", Version: -1}}
				}
				if v, code := l.register(t, subject, q); code == 0 {
					if earlier, ok := given[v.ID]; ok && earlier != v.GUID {
						t.Fatalf("seed %d: the ID %d has two schemas", seed, v.ID)
					}
					given[v.ID] = v.GUID
				}
			}
			for _, v := range l.versions.All("") {
				if _, err := l.Source(v.Schema); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		}
		if len(given) < 6 {
			t.Errorf("seed %d has registered only %d schemas", seed, len(given))
		}
	}
}

func TestLevelsAndModes(t *testing.T) {
	var l topic
	for i, step := range []struct {
		level, mode string
		q           api.NewSchema
		id          int32
		code        Code
	}{
		{"", "", api.NewSchema{Schema: `{"type":"string"}`}, 1, 0},
		{"", "", api.NewSchema{Schema: `"int"`}, 0, Incompatible},
		{"NONE", "", api.NewSchema{Schema: `"int"`}, 2, 0},
		{"BACKWARD_TRANSITIVE", "", api.NewSchema{Schema: `"long"`}, 0, Incompatible},
		{"FORWARD", "", api.NewSchema{Schema: `"long"`}, 0, Incompatible},
		{"BACKWARD", "", api.NewSchema{Schema: `"long"`, ID: 9}, 0, NotPermitted},
		{"", ReadOnly, api.NewSchema{Schema: `"long"`}, 0, NotPermitted},
		{"", "", api.NewSchema{Schema: "\uFEFF \"string\"\r\n"}, 1, 0},
		{"", Import, api.NewSchema{Schema: `"float"`}, 0, NotPermitted},
		{"", "", api.NewSchema{Schema: `"float"`, ID: 1}, 0, NotPermitted},
		{"", "", api.NewSchema{Schema: `"float"`, ID: 9, Version: 2}, 0, NotPermitted},
		{"", "", api.NewSchema{Schema: `"float"`, ID: 9, Version: 7}, 9, 0},
		{"", "", api.NewSchema{Schema: `"float"`, ID: 9, Version: 7}, 9, 0},
		{"", ReadWrite, api.NewSchema{Schema: `"double"`}, 10, 0},
	} {
		l.add(l.Configure(Global, Change{SchemaSettings: api.SchemaSettings{Compatibility: step.level, Mode: step.mode, Force: true}}))
		if v, code := l.register(t, "s", step.q); code != step.code || code == 0 && v.ID != step.id {
			t.Fatalf("step %d: got the code %d in\n%s", i, code, &l)
		}
	}
	const want = `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"guid":"ac19ef30-6be5-8796-8a36-162472910e78","schema":"\"string\"","deleted":false}`
	if got := string(l.records[0].Key) + " " + string(l.records[0].Value); got != want {
		t.Errorf("the first record is %s, want %s", got, want)
	}
}

func TestRecordsOfOtherRegistries(t *testing.T) {
	var l topic
	l.add([]Record{
		{[]byte(`{"subject":"a","version":1,"magic":1,"keytype":"SCHEMA"}`), []byte(`{"id":4,"schema":"\"int\""}`), false},
		{[]byte(`{"subject":"b","version":1,"magic":1,"keytype":"SCHEMA"}`), []byte(`{"id":4,"schema":"\"long\""}`), false},
		{[]byte(`{"keytype":"FUTURE"}`), []byte("?"), false},
		{[]byte("?"), nil, false},
	}, nil)
	if !slices.Equal(l.Conflicts(), []int32{4}) || l.Skipped != 1 {
		t.Fatalf("conflicts %v in\n%s", l.Conflicts(), &l)
	}
	l.remove(l.DeleteSubject("b", false))
	l.remove(l.DeleteSubject("b", true))
	for _, l := range []*topic{&l, l.compacted()} {
		if c, _ := l.ByID(4); c.Text != `"int"` || l.Conflicts() != nil {
			t.Errorf("after the deletion:\n%s", l)
		}
	}
}

func TestOrderOfProtobufFields(t *testing.T) {
	const first, second = `syntax = 'proto3'; message M { int32 a = 1; int32 b = 2; }`, `syntax = 'proto3'; message M { int32 b = 2; int32 a = 1; }`
	var own, foreign topic
	foreign.Apply(Record{Key: encodeKey(schemaRecord, "s", 1), Value: []byte(`{"id":1,"schemaType":"PROTOBUF","schema":"` + first + `"}`)})
	for l, want := range map[*topic][]int32{&own: {1, 2, 2, 1, 1}, &foreign: {1, 1, 1, 1, 1}} {
		for i, text := range []string{first, second, second, first + " // a comment", first} {
			if v, code := l.register(t, "s", api.NewSchema{Type: "PROTOBUF", Schema: text}); code != 0 || v.ID != want[i] {
				t.Fatalf("step %d: want the ID %d in\n%s", i, want[i], l)
			}
		}
	}
}

func TestMisnamedReferenceMustBeUnambiguous(t *testing.T) {
	var l topic
	l.register(t, "a", api.NewSchema{Type: "PROTOBUF", Schema: `message A {}`})
	for imports, want := range map[string]Code{`import "a.proto";`: 0, `import "a.proto"; import "b.proto";`: InvalidSchema} {
		q := api.NewSchema{Type: "PROTOBUF", Schema: imports + `message B { optional A a = 1; }`, References: []api.SchemaReference{{Name: "A", Subject: "a", Version: 1}}}
		if _, code := l.register(t, "b", q); code != want {
			t.Errorf("%s: got the code %d, want %d", imports, code, want)
		}
	}
}

func FuzzApply(f *testing.F) {
	f.Add(`{"keytype":"SCHEMA","subject":"a","version":1}`, `{"id":1,"schema":"{}","references":[{"name":"self","subject":"a","version":1}]}`)
	f.Add(`{"keytype":"CONFIG","subject":null}`, `{"compatibilityLevel":"FULL"}`)
	f.Fuzz(func(t *testing.T, key, value string) {
		var s State
		s.Apply(Record{Key: []byte(key), Value: []byte(value)})
		for _, v := range s.versions.All("") {
			s.Parse(v.Schema)
		}
		if s.Apply(Record{Key: []byte(key)}); s.Len() != 0 || s.Bytes != 0 {
			t.Errorf("a tombstone leaves %d schemas and %d bytes", s.Len(), s.Bytes)
		}
	})
}

func TestOnlyVersionsThatNoLinkHasCopiedAreOwn(t *testing.T) {
	var s State
	schema := []byte(`{"id":1,"schema":"\"int\""}`)
	for i, step := range []struct {
		Record
		want bool
	}{
		{Record{encodeKey(schemaRecord, "central", 1), schema, true}, false},
		{newRecord(deleteRecord, "central", recordValue{Version: 1}), false},
		{Record{encodeKey(schemaRecord, "local", 1), schema, false}, true},
		{newRecord(deleteRecord, "local", recordValue{Version: 1}), true},
		{Record{Key: encodeKey(schemaRecord, "local", 1)}, false},
	} {
		if err := s.Apply(step.Record); err != nil || s.HasOwn() != step.want {
			t.Errorf("step %d: HasOwn is %t, error %v", i, s.HasOwn(), err)
		}
	}
}

func TestARedefinedIDIsReportedUntilItIsRestoredOrDeleted(t *testing.T) {
	var s State
	for i, step := range []struct {
		text string
		want int32
	}{{`"int"`, 0}, {` "int"`, 0}, {`"long"`, 7}, {`"long"`, 7}, {`"int"`, 0}, {`"float"`, 7}} {
		s.Apply(Record{Key: encodeKey(schemaRecord, "s", 1), Value: encode(recordValue{ID: 7, Text: step.text})})
		if s.Redefined() != step.want {
			t.Errorf("step %d: Redefined is %d", i, s.Redefined())
		}
	}
	if s.Apply(Record{Key: encodeKey(schemaRecord, "s", 1)}); s.Redefined() != 0 || s.Bytes != 0 {
		t.Errorf("after the deletion: Redefined is %d, with %d bytes", s.Redefined(), s.Bytes)
	}
}

func TestOneReferenceNameForTwoJSONSchemasIsRefused(t *testing.T) {
	for second, want := range map[string]Code{"integer": 0, "string": InvalidSchema} {
		var l topic
		var both []api.SchemaReference
		for subject, typ := range map[string]string{"a": "integer", "b": second} {
			l.register(t, subject+"-id", api.NewSchema{Type: "JSON", Schema: `{"type":"` + typ + `"}`})
			l.register(t, subject, api.NewSchema{Type: "JSON", Schema: `{"$ref":"id.json"}`, References: []api.SchemaReference{{Name: "id.json", Subject: subject + "-id", Version: 1}}})
			both = append(both, api.SchemaReference{Name: subject, Subject: subject, Version: 1})
		}
		if _, code := l.register(t, "both", api.NewSchema{Type: "JSON", Schema: `{"anyOf":[{"$ref":"a"},{"$ref":"b"}]}`, References: both}); code != want {
			t.Errorf("with %s: code %d, want %d", second, code, want)
		}
	}
}

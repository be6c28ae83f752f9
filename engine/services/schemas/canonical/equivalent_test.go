package canonical

import "testing"

func TestWhichAvroSchemasAreEquivalent(t *testing.T) {
	record := func(attributes, fields string) string {
		return `{"type":"record","name":"a.R"` + attributes + `,"fields":[` + fields + `]}`
	}
	field := func(rest string) string { return record("", `{"name":"f","type":`+rest+`}`) }
	const always, normalized, never = 0, 1, 2
	const unit = `{"type":"enum","name":"Unit","namespace":"b","symbols":["C","K"]}`
	for _, c := range []struct {
		first, second string
		when          int
	}{
		{field(`"int","order":"ascending","aliases":[],"doc":null`), field(`"int"`), always},
		{field(`"int","order":"DESCENDING"`), field(`"int","order":"descending"`), always},
		{field(`"int","aliases":["x","y","x"]`), field(`"int","aliases":["y","x"]`), always},
		{field(`{"type":"int","doc":"d","name":"n","size":4}`), field(`"int"`), always},
		{field(`{"type":"array","items":"int","name":"n","doc":"d"}`), field(`{"type":"array","items":{"type":"int"}}`), always},
		{field(`["null",{"type":"R"}]`), field(`["null","a.R"]`), always},
		{field(`"double","default":0.00010`), field(`"double","default":1.0E-4`), always},
		{field(`"double","default":"1.5"`), field(`"double","default":1.5`), always},
		{record(`,"aliases":["Old"]`, ""), record(`,"aliases":["a.Old"],"namespace":"ignored"`, ""), always},
		{field(`"b.Unit"`), field(unit), always},

		{field(`"double","default":0`), field(`"double","default":0.0`), normalized},
		{field(`{"type":"map","values":["float","null"]},"default":{"k":1}`), field(`{"type":"map","values":["float","null"]},"default":{"k":1.0}`), normalized},
		{record(`,"doc":""`, ""), record("", ""), normalized},

		{field(`"int","default":0`), field(`"int"`), never},
		{field(`"long","default":9007199254740993`), field(`"long","default":9007199254740992`), never},
		{field(`["null","int"],"default":null`), field(`["null","int"]`), never},
		{field(`"string","default":"1.50"`), field(`"string","default":"1.5"`), never},
		{field(`"R","default":{"doc":"a"}`), field(`"R","default":{"doc":"b"}`), never},
		{field(`"int","doc":"litres"`), field(`"int"`), never},
		{field(`"int","order":"ignore"`), field(`"int"`), never},
		{field(`"int","aliases":["x"]`), field(`"int"`), never},
		{field(`"int","unit":"l"`), field(`"int"`), never},
		{field(`{"type":"string","avro.java.string":"String"}`), field(`"string"`), never},
		{field(`{"type":"bytes","logicalType":"decimal","precision":64,"scale":127}`), field(`"bytes"`), never},
		{field(`"b.Unit"`), field(`{"type":"enum","name":"b.Unit","symbols":["K","C"]}`), never},
		{field(`{"type":"fixed","name":"F","size":1}`), field(`{"type":"fixed","name":"F","size":2}`), never},
		{field(`{"type":"fixed","name":"F","size":1}`), field(`{"type":"fixed","name":"F","namespace":"","size":1}`), never},
		{record(`,"doc":"d"`, ""), record("", ""), never},
	} {
		for level, normalize := range []bool{false, true} {
			first, second := EquivalentAvro(c.first, []string{unit}, normalize), EquivalentAvro(c.second, nil, normalize)
			if (first == second) != (level >= c.when) {
				t.Errorf("with normalize=%t:\n%s\n%s", normalize, first, second)
			}
		}
	}
}

func TestWhichJSONNumbersAreEquivalent(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"0.0000001", "1E-7"}: true, {"1e3", "1E+3"}: true, {"-2.5e1", "-25"}: true, {"-0.0", "0.0"}: true,
		{"1.50", "1.5"}: false, {"1", "-1"}: false, {"10", "1"}: false, {"1e99999999999", "1e99999999998"}: false,
	} {
		if first, second := EquivalentJSON(`{"enum":[`+pair[0]+`]}`), EquivalentJSON(`{"enum":[`+pair[1]+`]}`); (first == second) != want {
			t.Errorf("%s and %s", first, second)
		}
	}
}

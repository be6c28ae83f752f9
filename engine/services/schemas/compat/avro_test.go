package compat

import (
	"fmt"
	"strings"
	"testing"

	"cairn/engine/format/schemafmt"
)

func TestDecimalsMustKeepTheirScale(t *testing.T) {
	bytes := func(precision, scale int) string {
		return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
	}
	fixed := func(name string, scale int) string {
		return fmt.Sprintf(`{"type":"fixed","name":%q,"size":8,"logicalType":"decimal","precision":9,"scale":%d}`, name, scale)
	}
	union := func(branches ...string) string { return "[" + strings.Join(branches, ",") + "]" }
	const rescaled = "the decimal has scale 3 for the reader, and 2 for the writer"
	for _, c := range []struct{ reader, writer, reason string }{
		{bytes(9, 3), bytes(9, 2), rescaled},
		{fixed("F", 3), fixed("F", 2), rescaled},
		{union(`"null"`, bytes(9, 3)), union(`"null"`, bytes(9, 2)), rescaled},
		{union(`"string"`, bytes(9, 3)), bytes(9, 2), rescaled},
		{union(fixed("a.F", 3), fixed("b.F", 2)), fixed("b.F", 2), ""},
		{bytes(12, 2), bytes(9, 2), ""},
		{bytes(9, 0), `{"type":"bytes","logicalType":"decimal","precision":9}`, ""},
		{`"bytes"`, bytes(9, 2), ""},
		{bytes(9, 2), `"bytes"`, ""},
	} {
		if got := Check(parse(t, schemafmt.Avro, c.reader), parse(t, schemafmt.Avro, c.writer)); got != c.reason {
			t.Errorf("reader %s, writer %s: got %q, want %q", c.reader, c.writer, got, c.reason)
		}
	}
}

func TestTimesMustKeepTheirUnit(t *testing.T) {
	long := func(logical string) string { return fmt.Sprintf(`{"type":"long","logicalType":%q}`, logical) }
	union := func(branches ...string) string { return "[" + strings.Join(branches, ",") + "]" }
	const date, timeMillis = `{"type":"int","logicalType":"date"}`, `{"type":"int","logicalType":"time-millis"}`
	millis, micros := long("timestamp-millis"), long("timestamp-micros")
	for _, c := range []struct {
		reader, writer string
		refused        bool
	}{
		{micros, millis, true},
		{millis, long("timestamp-nanos"), true},
		{long("local-timestamp-nanos"), long("local-timestamp-micros"), true},
		{micros, long("local-timestamp-millis"), true},
		{long("time-micros"), timeMillis, true},
		{millis, date, true},
		{timeMillis, date, true},
		{union(`"null"`, micros), union(`"null"`, millis), true},
		{union(`"double"`, micros), millis, true},
		{union(`"long"`, timeMillis), date, true},
		{union(millis, `"double"`), date, true},
		{union(`"double"`, millis), date, false},
		{union(millis, `"int"`), date, false},
		{union(millis, date), union(date, millis), false},
		{long("local-timestamp-millis"), millis, true},
		{micros, long("time-micros"), true},
		{millis, timeMillis, true},
		{millis, long("date"), false}, // an invalid logical type is ignored
		{millis, `"long"`, false},
		{`"long"`, date, false},
	} {
		got := Check(parse(t, schemafmt.Avro, c.reader), parse(t, schemafmt.Avro, c.writer))
		if (got != "") != c.refused || strings.Contains(got, "unit") != c.refused {
			t.Errorf("reader %s, writer %s: got %q, want refused = %v", c.reader, c.writer, got, c.refused)
		}
	}
}

package recordfile

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/format/recordfmt"
)

func drawBytes(t *rapid.T, label string) []byte {
	if rapid.IntRange(0, 7).Draw(t, "null") == 0 {
		return nil
	}
	pieces := []string{
		"=", "-", "@", "'", `"`, ",", ";", "\t", "\r", "\n", "\r\n", " ", "a", "007", "1.50", "1,5", "null", "base64:", "/w==", "\xff", "\x00", "\ufeff", "é",
		`{"time":"=1","n":9007199254740993,"s":"1.0","a,b":{"c\r\n":null}}`, "partition", `{"":"x"}`, `{"value":{"":"y"}}`,
	}
	return []byte(strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 4).Draw(t, label), ""))
}

func TestExportsAreImportedIntact(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var lines, points, commas bytes.Buffer
		var list []recordfmt.Record
		var want []Record
		fields := &recordfmt.FieldSet{}
		for i := range rapid.Int64Range(1, 6).Draw(t, "records") {
			r := recordfmt.Record{
				Topic: "t", Partition: new(rapid.Int32Min(0).Draw(t, "partition")), Offset: &i, Timestamp: new(rapid.Int64Range(-1, 1<<43).Draw(t, "time")),
				Key: drawBytes(t, "key"), Value: drawBytes(t, "value"),
			}
			for range rapid.IntRange(0, 2).Draw(t, "headers") {
				r.Headers = append(r.Headers, recordfmt.Header{Key: string(drawBytes(t, "name")), Value: drawBytes(t, "header")})
			}
			list, want = append(list, r), append(want, recordOf(0, r))
			lines.Write(recordfmt.Marshal(r))
			fields.Add(r.Value)
		}
		for out, o := range map[*bytes.Buffer]recordfmt.CSVOptions{&points: {All: fields}, &commas: {All: fields, Zone: berlin, DecimalComma: true}} {
			table := recordfmt.NewCSV(out, o)
			for _, r := range list {
				table.Write(r)
			}
			table.Flush()
		}
		for _, content := range []string{lines.String(), points.String(), commas.String()} {
			got, _, err := readAll("-", content, Options{})
			for i := range got {
				got[i].Line = 0
			}
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%q: %v\ngot  %#v\nwant %#v", content, err, got, want)
			}
		}
	})
}

func TestExportsInCSV(t *testing.T) {
	const header, row = "partition,offset,time,key,value,headers,time\n", "0,7,2026-03-14T08:00:00.000Z,k,'=1,,x\n"
	for name, content := range map[string]string{
		"a repeated column": header + row, "saved again": strings.NewReplacer(",", ";", "\n", "\r\n").Replace(header + row + ",,,,,,\n"),
		"pandas":       header + strings.Replace(row, "T08:00:00.000Z", " 08:00:00+00:00", 1) + " \n",
		"concatenated": header + "\ufeff" + header + row,
	} {
		if got, _, err := readAll("a.csv", content, Options{}); err != nil || values(got) != "k==1" {
			t.Errorf("%s: %v\n%s", name, err, values(got))
		}
	}
	for content, cause := range map[string]string{
		header + row[:30]: "line 2: the number of cells is 4", header + "0,7,14.03.2026,,,,\n": `line 2: invalid exported record: the time "14.03.2026"`,
	} {
		if _, _, err := readAll("a.csv", content, Options{}); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: %v", content, err)
		}
	}
	table := strings.Replace(header, "headers,time", "headers,t", 1) + row
	if _, f, err := readAll("a.csv", "Title\n"+table, Options{}); err != nil || !strings.Contains(strings.Join(f.Notes, "\n"), "to restore the records") {
		t.Errorf("an export below a title has no warning: %v", err)
	}
	for _, o := range []Options{{Format: CSV}, {KeyField: "key"}} {
		if got, _, err := readAll("a.csv", table, o); err != nil || !strings.Contains(values(got), `"offset":7`) {
			t.Errorf("%+v: %v\n%s", o, err, values(got))
		}
	}
}

func TestEditsOfAnExportAreNotIgnored(t *testing.T) {
	for _, c := range []struct {
		value, cell string
		edited      bool
	}{
		{`{"t":250}`, "68", true}, {`{"t":21.5}`, "21,6", true}, {`{"t":250}`, "", true}, {"", "250", true},
		{`{"t":250}`, "ERR", true}, {`{"t":250}`, "Err 5", true}, {`{"t":250}`, "#DIV/0!", true},
		{`{"t":21.50}`, "21,5", false}, {`{"t":21.456}`, "21.46", false}, {`{"t":12345678901234567890}`, "1,23457E+19", false},
		{`{"t":12345678901234567890}`, "12345678901234500000", false}, {`{"t":"007"}`, "7", false}, {`{"t":21.5}`, "21. Mai", false}, {`{"t":1,`, "", false},
		{`{"t":"open"}`, "closed", true}, {`{"t":"open"}`, "Open", true}, {`{"t":"open"}`, "", true}, {`{"t":"pump 1"}`, "pump 2", true},
		{`{"t":true}`, "FALSCH", true}, {`{"t":null}`, "open", true}, {`{"u":1}`, "5", true}, {"", "open", true}, {`{"t":"2026-03-14"}`, "unknown", true},
		{`{"t":true}`, "WAHR", false}, {`{"t":"=A1"}`, "'=A1", false}, {`{"t":"2026-03-14"}`, "14.03.2026", false}, {`{"t":"n/a"}`, "", false},
		{`{"t":{"u":1}}`, "", false}, {`{"t":"\u0001"}`, "base64:AQ==", false},
	} {
		content := "partition;offset;time;key;value;headers;t\n0;0;2026-03-14T08:00:00.000Z;;"
		if c.value != "" {
			content += `"` + strings.ReplaceAll(c.value, `"`, `""`) + `"`
		}
		content += ";;" + c.cell + "\n"
		if _, _, err := readAll("a.csv", content, Options{}); (err != nil) != c.edited || (c.edited && !strings.Contains(err.Error(), `column "t" has`)) {
			t.Errorf("%+v: %v", c, err)
		}
		if got, _, err := readAll("a.csv", content, Options{Format: Export}); err != nil || string(got[0].Value) != c.value {
			t.Errorf("%+v as records: %v", c, err)
		}
	}
}

func TestEditsOfRenamedColumnsAreNotIgnored(t *testing.T) {
	for _, c := range []struct{ titles, value, cells string }{
		{"value.value", `{"value":5}`, "5"}, {"value.time", `{"value":{"time":5}}`, "5"}, {"t;number", "5", ";5"},
		{"value.", `{"":5}`, "5"}, {"value.value.;value.", `{"":5}`, "5;"},
		{"value.value.time;value.time", `{"time":5}`, "5;"}, {"value.value.time;value.time", `{"time":1,"value":{"time":5}}`, "1;5"},
	} {
		start := "partition;offset;time;key;value;headers;" + c.titles + "\n0;0;2026-03-14T08:00:00.000Z;;\"" + strings.ReplaceAll(c.value, `"`, `""`) + `";;`
		for _, number := range []string{"5", "7"} {
			if _, _, err := readAll("a.csv", start+strings.Replace(c.cells, "5", number, 1), Options{}); (err == nil) != (number == "5") {
				t.Errorf("%+v with %s: %v", c, number, err)
			}
		}
	}
}

func TestAStreamOfCSVIsNamed(t *testing.T) {
	err := Stream(strings.NewReader("\ufeffpartition,offset,time,key,value,headers\n"), Options{Format: Export}, nil)
	if err == nil || !strings.Contains(err.Error(), "--file -") {
		t.Error(err)
	}
}

package recordfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"cairn/engine/format/charset"
)

func readAll(name, content string, o Options) (records []Record, f *File, err error) {
	if f, err = Open(name, strings.NewReader(content), int64(len(content)), o); err != nil {
		return nil, nil, err
	}
	return records, f, f.Each(nil, func(r Record) error {
		records = append(records, r)
		return nil
	})
}

// values returns one line per record: the value, after the key and = if there is a key.
func values(records []Record) string {
	var lines []string
	for _, r := range records {
		if r.Key != nil {
			lines = append(lines, fmt.Sprintf("%s=%s", r.Key, r.Value))
		} else {
			lines = append(lines, string(r.Value))
		}
	}
	return strings.Join(lines, "\n")
}

func encode(name, text string) string {
	c, _ := charset.Lookup(name)
	encoded, err := c.Encoding.NewEncoder().String(text)
	if err != nil {
		panic(err)
	}
	return encoded
}

func csvWith(o CSVOptions) Options { return Options{CSV: o} }

func TestSavedCSVGivesTheCleanRecords(t *testing.T) {
	const clean = "room,note,t\nKüche,\"a,\nb\",21.5\nHall,,-1234.25\n"
	const want = `{"room":"Küche","note":"a,\nb","t":21.5}` + "\n" + `{"room":"Hall","note":null,"t":-1234.25}`
	const german = "room;note;t\r\nKüche;\"a,\r\nb\";21,5\r\nHall;;-1.234,25\r\n"
	for name, content := range map[string]string{
		"clean": clean, "byte-order mark": "\ufeff" + clean, "German Excel": german,
		"UTF-16 with a mark":  encode("utf-16le", "\ufeff"+german),
		"Macintosh line ends": strings.ReplaceAll(clean, "\n", "\r"),
		"sep line":            "sep=;\r\n" + german,
		"title":               "Readings, \"hall\" 2\n\n" + german,
		"padded title":        "Readings;;\n;;\n" + german + ";;\n;;\n",
		"title without a gap": "Readings\n" + clean,
		"export details":      "Exported,2026-03-14\nBy,anna\n\n" + clean,
		"tabs":                "room\tnote\tt\nKüche\t\"a,\nb\"\t21.5\n\n  \nHall\t\t-1,234.25",
		"spaces":              "room , note , t\n Küche , \"a,\nb\", 21.5 \nHall, , −1'234.25\n",
		"empty last column":   "room,note,t,\nKüche,\"a,\nb\",21.5,\nHall,,-1234.25,\n",
		"underlined header":   strings.Replace(clean, "\n", "\n----,----,-\n", 1),
		"no units":            strings.Replace(clean, "\n", "\n-,-,-\n", 1),
		"concatenated":        "room,note,t\nKüche,\"a,\nb\",21.5\n\ufeffroom,note,t\nHall,,-1234.25\n",
	} {
		if got, _, err := readAll("r.CSV", content, Options{}); err != nil || values(got) != want {
			t.Errorf("%s: %v\n%s", name, err, values(got))
		}
	}
}

func TestRecords(t *testing.T) {
	for _, c := range []struct {
		name, content string
		o             Options
		want          string
	}{
		{"a.txt", "\ufeffone\r\n\r\n two \r\n", Options{}, "one\n two "},
		{"a.log", "{\"a\": 1}\n[INFO] up\n", Options{}, "{\"a\": 1}\n[INFO] up"},
		{"a", "[INFO] up\n", Options{}, "[INFO] up"},
		{"a", "\xff\xfe\x00\n\x1f\n", Options{Encoding: charset.Binary}, "\xff\xfe\x00\n\x1f"},
		{"a.txt", encode("windows-1251", "Привет\n"), Options{Encoding: "windows-1251"}, "Привет"},
		{"a.txt", encode("windows-1252", "Größe: 3 €\n"), Options{Encoding: "windows-1252"}, "Größe: 3 €"},
		{"a.txt", encode("shift_jis", "温度\n"), Options{Encoding: "shift_jis"}, "温度"},
		{"a.txt", encode("utf-16be", "é\ufffd\n"), Options{Encoding: "utf-16be"}, "é\ufffd"},
		{"a.txt", encode("utf-16be", "\ufeffé\n"), Options{Encoding: "windows-1252"}, "é"},
		{"a.txt", "a\x00b\n", Options{Encoding: "utf-8"}, "a\x00b"},
		{"a.json", "[\n {\"id\": 9007199254740993},\n [1, 2], \"<\", null\n]\n", Options{}, "{\"id\":9007199254740993}\n[1,2]\n\"<\"\nnull"},
		{"a.jsonl", `[{"a":1},{"a":2}]`, Options{}, "{\"a\":1}\n{\"a\":2}"},
		{"a.json", "[1,2]\n\n[3,4]\n", Options{}, "[1,2]\n[3,4]"},
		{"a.json", "[1,2]\n", Options{Format: JSONLines}, "[1,2]"},
		{"-", "{\n \"a\": 1\n}\n{\n \"a\": \"x\"\n}\n", Options{KeyField: "a"}, "1={\"a\":1}\nx={\"a\":\"x\"}"},
		{"a.json", " [ ] ", Options{}, ""},
		{"a.json", "", Options{}, ""},
		{"a.csv", "", Options{}, ""},
		{"a.csv", "a,b\n", Options{}, ""},
		{"a.csv", "zip,tel,ip,n,ok\n01067,+4930123456,192.168.100.200,.5,TRUE\n80331,5,10.100.100.100,n/a,false\n", Options{KeyField: "zip"},
			`01067={"zip":"01067","tel":"+4930123456","ip":"192.168.100.200","n":0.5,"ok":true}` + "\n" +
				`80331={"zip":"80331","tel":"5","ip":"10.100.100.100","n":null,"ok":false}`},
		{"a.csv", "v,day\n+021.5,01.02\n-000.5,02.02\n+104.0,03.02\n", Options{},
			`{"v":21.5,"day":"01.02"}` + "\n" + `{"v":-0.5,"day":"02.02"}` + "\n" + `{"v":104.0,"day":"03.02"}`},
		{"a.csv", "a,b\n\"x\ny\",\" z \"\n", Options{}, `{"a":"x\ny","b":" z "}`},
		{"a.csv", ",v\n0,18446744073709551617\n", Options{}, `{"index":0,"v":18446744073709551617}`},
		{"a.csv", "name\nanna\n\nbert\n", Options{}, "{\"name\":\"anna\"}\n{\"name\":\"bert\"}"},
		{"a.csv", "a;b\n1,234;0,5\n", Options{}, `{"a":1.234,"b":0.5}`},
		{"a.csv", "a,b\n\"1,234\",0.5\n", Options{}, `{"a":1234,"b":0.5}`},
		{"a.csv", "a;b\n1.234;x\n", csvWith(CSVOptions{Decimal: ','}), `{"a":1234,"b":"x"}`},
		{"a.csv", "a;b\n1.234;x\n", csvWith(CSVOptions{Decimal: '.'}), `{"a":1.234,"b":"x"}`},
		{"a", "1 2\n", csvWith(CSVOptions{Delimiter: ' ', Columns: []string{"a", "b"}, Text: []string{"b"}}), `{"a":1,"b":"2"}`},
		{"a.csv", "\"x\nland,2025\nde,1\nTotal,1\n", csvWith(CSVOptions{HeaderLine: 2, KeepTotals: true}), `{"land":"de","2025":1}` + "\n" + `{"land":"Total","2025":1}`},
	} {
		if got, _, err := readAll(c.name, c.content, c.o); err != nil || values(got) != c.want {
			t.Errorf("%s %q: %v\n%s\nwant\n%s", c.name, c.content, err, values(got), c.want)
		}
	}
}

const exportLine = `{"topic":"t","partition":0,"offset":0,"timestamp":1,"key":null,"value":""}` + "\n"

func TestErrorsNameTheLineAndTheCause(t *testing.T) {
	for _, c := range []struct {
		name, content string
		line          int
		cause         string
	}{
		{"a.csv", "Title\n\na,b\n1,\"x\ny\"\n2\n", 6, "the number of cells is 1"},
		{"a.csv", "room,t\nkiln,offline\nhall,21\n", 2, "skip it with --csv-data-line 3"},
		{"a.dat", `"TOA5","Station"`, 1, "ends before its column names"},
		{"a.dat", `"TOB1","Station"`, 1, "convert it to TOA5"},
		{"a.csv", "a,b\n1,2,5\n", 2, "the number of cells is 3"},
		{"a.csv", "name\nanna\nx;y\nbert\n", 3, "--csv-delimiter"},
		{"a.csv", "a,b\n1,2\n3,\"x\n4,y\n", 3, "not closed"},
		{"a.csv", "a,b\n\"x\"y,1\n\"z\",2\n", 2, "text follows its closing quote"},
		{"a.csv", "1,2\n3,4\n", 1, "--csv-columns"},
		{"a.csv", "t\n21,5\n22,5\n", 2, "--csv-delimiter"},
		{"a.csv", "a,a\nx,y\n", 1, `two columns have the name "a"`},
		{"a.csv", "a,,c\nx,y,z\n", 2, "column 2 has the value"},
		{"a.csv", "a;b\n1.234;x\n", 2, "--csv-decimal"},
		{"a.csv", "a;b\n52.520;1,5\n", 2, "--csv-decimal"},
		{"a.csv", "a,b\n\"1,234\",x\n", 2, "--csv-decimal"},
		{"a.csv", "a;b\n1.5;x\n1,5;y\n", 3, "mixes decimal points"},
		{"a.csv", "a,b\n1,x\n2,x\n3o,x\n", 4, `"3o" is not a number`},
		{"a.csv", "a,b\nx,1\nTotal,1\n", 3, "totals"},
		{"a.csv", "a\n\"" + strings.Repeat("x\n", rowBytesMax), 2, "limit of 2 MiB"},
		{"a.csv", strings.Repeat("a,", columnsMax) + "a\n", 1, "the limit is 16384"},
		{"a.csv", "PK\x03\x04", 1, "save the sheet as CSV"},
		{"a.csv", "city\nZ\xfcrich\nZürich\n", 2, "not valid UTF-8"},
		{"a.csv", encode("utf-16le", "\ufeffa\nb") + "\x00", 2, "not valid UTF-16"},
		{"a.jsonl", "{}\n\n{\"a\":\n{}\n", 3, "invalid JSON"},
		{"a.json", "[\n{\"a\":1},\n{\n\"a\":2,\n}\n]", 5, "invalid character '}'"},
		{"a.json", "[\n1,\n2,\n]", 3, "a comma follows"},
		{"a.json", "[\n1\n2\n]", 3, "invalid JSON"},
		{"a.json", "[\n1,\n{\"a\":", 3, "ends before"},
		{"a.json", "[\n1,\n2", 3, "ends before"},
		{"a.json", "[\n1\n]\nx", 4, "text follows"},
		{"a.jsonl", exportLine + `{"value":{}}`, 2, "value must be a string or null"},
		{"a.jsonl", exportLine + `{"key":"k"}`, 2, `"value" is missing`},
		{"a.jsonl", exportLine + `{"value":"","valeu":1}`, 2, `unknown field "valeu"`},
		{"a.jsonl", exportLine + `{"value_base64":"!"}`, 2, "not valid base64"},
		{"a.jsonl", exportLine + `{"value":"","partition":1.5}`, 2, "partition cannot be"},
		{"a.jsonl", exportLine + `{"value":"","timestamp":1773475200000000}`, 2, "milliseconds"},
		{"a.jsonl", exportLine + `{"value":"","headers":[{"value":"x"}]}`, 2, "a header has no key"},
		{"a.jsonl", exportLine + exportLine[:30], 2, "ends before"},
	} {
		_, _, err := readAll(c.name, c.content, Options{})
		if e, ok := errors.AsType[*Error](err); !ok || e.Line != c.line || !strings.Contains(e.Cause, c.cause) {
			t.Errorf("%s: %v, want line %d and %q", excerpt(c.content), err, c.line, c.cause)
		}
	}
}

func TestOptionsOverrideARowOfUnits(t *testing.T) {
	const content = "day,code\n[date],[ID]\nMonday,007\n"
	const data = `{"day":"Monday","code":"007"}`
	for want, o := range map[string]CSVOptions{
		data: {HeaderLine: 2, Columns: []string{"day", "code"}},
		`{"day":"[date]","code":"[ID]"}` + "\n" + data: {HeaderLine: 1},
	} {
		if got, _, err := readAll("a.csv", content, csvWith(o)); err != nil || values(got) != want {
			t.Errorf("%+v: %v\n%s", o, err, values(got))
		}
	}
}

func TestAHeaderRowThatMayBeDataIsNoted(t *testing.T) {
	const note = "taking line 1 as the column names; if it is data, name the columns with --csv-columns"
	for _, c := range []struct {
		content string
		o       CSVOptions
		want    bool
	}{
		{"anna,north\nben,south\n", CSVOptions{}, true},
		{"anna\n", CSVOptions{}, true},
		{"anna,true\nben,false\n", CSVOptions{}, true},
		{"anna,n/a\nben,2\n", CSVOptions{}, true},
		{"anna,ERR\nben,2\n", CSVOptions{Missing: []string{"ERR"}}, true},
		{",anna\n2,ben\n", CSVOptions{}, true},
		{"name,age\nben,2\n", CSVOptions{}, false},
		{"name,hall\nben,south\n", CSVOptions{HeaderLine: 1}, false},
		{"anna,north\nben,south\n", CSVOptions{Columns: []string{"name", "hall"}}, false},
	} {
		_, f, err := readAll("a.csv", c.content, Options{CSV: c.o})
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(f.Notes, note) != c.want {
			t.Errorf("%q has the notes %q", c.content, f.Notes)
		}
	}
}

func TestNotesSayWhatWasAssumed(t *testing.T) {
	content := encode("windows-1252", "Title\nroom;t;price\nKüche;1,5;$3\nHall;n/a;$4\n")
	_, f, err := readAll("a.csv", content, Options{Encoding: "windows-1252"})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"CSV in windows-1252", "header row, which is on line 2", `"t" (number; decimal comma; placeholders`, `"$3" has a unit`} {
		if notes := strings.Join(f.Notes, "\n"); !strings.Contains(notes, want) {
			t.Errorf("%q is not in\n%s", want, notes)
		}
	}
}

func TestExportKeepsNullEmptyAndBinary(t *testing.T) {
	got, f, err := readAll("backup", exportLine+`{"partition":2,"key":"","value":"\ufffd","value_base64":"/w==",`+
		`"headers":[{"key":"h","value":null},{"key":"h","value":""}]}`, Options{})
	want := []Record{
		{Line: 1, Value: []byte{}, Partition: new(int32(0)), Timestamp: new(int64(1))},
		{Line: 2, Key: []byte{}, Value: []byte{0xff}, Partition: new(int32(2)), Headers: []Header{{"h", nil}, {"h", []byte{}}}},
	}
	if err != nil || f.Format != Export || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: %#v", err, got)
	}
}

// repeated is a file that consists of a head and endless repetitions of a text.
type repeated struct{ head, text string }

func (r repeated) ReadAt(b []byte, offset int64) (int, error) {
	for n := 0; n < len(b); {
		if at := int(offset) + n; at < len(r.head) {
			n += copy(b[n:], r.head[at:])
		} else {
			n += copy(b[n:], r.text[(at-len(r.head))%len(r.text):])
		}
	}
	return len(b), nil
}

func TestMemoryDoesNotGrowWithTheFile(t *testing.T) {
	if testing.Short() {
		t.Skip("reads 100 MB")
	}
	long := strings.Repeat("x", 1000)
	for name, source := range map[string]repeated{"a.csv": {"a,b\n", "1," + long + "\n"}, "a.json": {"[\n", `"` + long + "\",\n"}, "a.txt": {"", long + "\n"}} {
		const records = 32_000
		f, err := Open(name, source, int64(len(source.head)+records*len(source.text)), Options{})
		if err != nil {
			t.Fatal(err)
		}
		var stats runtime.MemStats
		n := 0
		err = f.Each(nil, func(Record) error {
			if n++; n < records {
				return nil
			}
			runtime.GC()
			runtime.ReadMemStats(&stats)
			return io.EOF
		})
		if err != io.EOF || stats.HeapAlloc > 8<<20 {
			t.Errorf("%s: %v, with a heap of %d bytes at the last record", name, err, stats.HeapAlloc)
		}
	}
}

func TestAnEndlessRecordIsRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("reads 32 MB")
	}
	for _, format := range []Format{JSONLines, JSON} {
		endless := io.NewSectionReader(repeated{"1\n\"", strings.Repeat("x", 4096)}, 0, 1<<40)
		err := Stream(endless, Options{Format: format}, func(Record) error { return nil })
		if err == nil || !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), "limit of 16 MiB") {
			t.Errorf("%s: %v", format, err)
		}
	}
}

// A record must not wait for the next one, which may come hours later.
func TestStreamYieldsWithoutReadingAhead(t *testing.T) {
	for _, format := range []Format{JSONLines, JSON, Export} {
		in := io.MultiReader(strings.NewReader("\ufeff"+exportLine), iotest.ErrReader(errors.New("read too far")))
		if err := Stream(in, Options{Format: format}, func(Record) error { return io.ErrClosedPipe }); err != io.ErrClosedPipe {
			t.Errorf("%s: %v", format, err)
		}
	}
}

func TestATruncatedFileIsAnError(t *testing.T) {
	if _, err := Open("a.txt", strings.NewReader("one\n"), 100, Options{}); err == nil || !strings.Contains(err.Error(), "truncated") {
		t.Error(err)
	}
}

// Any content gives either records or an Error with a line of the file. JSON and CSV give valid JSON.
func FuzzOpen(f *testing.F) {
	for _, seed := range []string{
		"sep=;\nT\n\na;b\n1,5;\" x\"\"\n\"\n", "a\tb\r1\tTRUE\r", "[{\"a\":1},\n2]", exportLine, "\xff\xfea\x00\n\x00", "a,b\nK\xfcche,1e5",
		"partition,offset,time,key,value,headers\n0,0,2026-03-14T08:00:00Z,\"\",\"\r\",\n", "# a, b\nt,v,v\n1,ERR,2\n2,3,4\nend",
		toa5, "t,v\n-,°C\n13/02/26,1\n", autumn("01:00 02:00 02:00 03:00"),
	} {
		for format := range Formats {
			f.Add([]byte(seed), uint8(format))
		}
	}
	f.Fuzz(func(t *testing.T, content []byte, format uint8) {
		records, file, err := readAll("file", string(content), Options{Format: Formats[int(format)%len(Formats)]})
		_, _, _ = readAll("file", string(content), timeIn(berlin, "t")) // it must not panic
		lines := 1 + bytes.Count(content, []byte("\n")) + bytes.Count(content, []byte("\r"))
		if e, ok := errors.AsType[*Error](err); err != nil && (!ok || e.Line < 1 || e.Line > lines) {
			t.Fatalf("the error has no valid line: %v", err)
		}
		if !slices.IsSortedFunc(records, func(a, b Record) int { return a.Line - b.Line }) {
			t.Fatal("the lines are out of order")
		}
		for _, r := range records {
			if file.Format != Export && !utf8.Valid(r.Value) || file.Format != Export && file.Format != Lines && !json.Valid(r.Value) {
				t.Fatalf("invalid value %q", r.Value)
			}
		}
	})
}

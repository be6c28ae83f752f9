package recordfmt

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestCell(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", "+A1": "'+A1", "-A1": "'-A1", "@SUM(A1)": "'@SUM(A1)", " =1": " '=1", "\t=1": "\t'=1", "＝1": "'＝1", "-1+1": "'-1+1",
		"a;=1": "a;'=1", "a\n=1": "a\n'=1", `a;"=1`: `a;"'=1`, "a;-1.5;-2": "a;-1.5;-2", "a;-1-1": "a;'-1-1",
		"-1.5e3": "-1.5e3", "a=b": "a=b", `{"t":-1}`: `{"t":-1}`, "": "", "\xff": "base64:/w==", "\x1b[0m": "base64:G1swbQ==",
		"'=1": "''=1", "'a": "'a", "'-1": "'-1", "base64:/w==": "base64:YmFzZTY0Oi93PT0=", "base64:aGk=": "base64:aGk=", "base64:": "base64:",
	} {
		if got := Cell([]byte(text)); got != want {
			t.Errorf("Cell(%q) = %q, want %q", text, got, want)
		}
	}
}

func checkCell(t interface{ Fatalf(string, ...any) }, text string, decimalComma bool) {
	got, separators := escapeCell(text, decimalComma), ";\t\r\n"
	if decimalComma {
		separators += ","
	}
	for _, part := range strings.FieldsFunc(got, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if part = strings.TrimLeft(part, `" `); part != "" && strings.ContainsAny(part[:1], "=+-@") && !isNumber(part) {
			t.Fatalf("%q has the cell %q", got, part)
		}
	}
	if back := unescapeCell(got, decimalComma); back != text {
		t.Fatalf("%q becomes %q, and then %q", text, got, back)
	}
}

func TestCellsAreNoFormulasAndKeepTheirBytes(t *testing.T) {
	pieces := append(strings.Split("=+-@＝;,\t\r\n\" ''a1.e", ""), "base64:", "/w==", "YmFzZTY0Oi93PT0=", "\xff")
	rapid.Check(t, func(t *rapid.T) {
		for _, parts := range rapid.SliceOfN(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8), 20, 20).Draw(t, "texts") {
			checkCell(t, strings.Join(parts, ""), false)
			checkCell(t, strings.Join(parts, ""), true)
		}
	})
}

// tableOf returns the columns of the fields, as lines.
func tableOf(t testing.TB, o CSVOptions, values ...string) string {
	if o.Fields == nil {
		o.All = &FieldSet{}
		for _, v := range values {
			if err := o.All.Add([]byte(v)); err != nil {
				t.Skip(err)
			}
		}
	}
	var out strings.Builder
	c := NewCSV(&out, o)
	for _, v := range values {
		if unlisted, err := c.Write(Record{Partition: new(int32), Offset: new(int64), Timestamp: new(int64), Value: []byte(v)}); unlisted != nil || err != nil {
			t.Fatal(unlisted, err)
		}
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func FuzzCSV(f *testing.F) {
	for _, seed := range []string{`{"a":[1,{"b.c":NaN}],"":{}}`, "a;''=1,-2", "base64:/w==", "[INFO] up"} {
		f.Add(seed, true)
	}
	f.Fuzz(func(t *testing.T, text string, decimalComma bool) {
		checkCell(t, text, decimalComma)
		tableOf(t, CSVOptions{DecimalComma: decimalComma}, text)
		_, _ = UnmarshalRow([][]byte{[]byte("0"), nil, []byte("2026-03-14T08:00:00Z"), nil, nil, []byte(text)}, ',')
	})
}

func TestEachFieldGetsAColumn(t *testing.T) {
	named, _ := ParseFields(`time,Temp\, °C,pos`)
	waveform := "[" + strings.Repeat("1,", elementsMax) + "1]"
	for _, c := range []struct {
		o      CSVOptions
		values []string
		want   []string // the ends of the lines
	}{
		{CSVOptions{}, []string{`{"a":1}`, "[INFO] up", `{"b":{"x":9007199254740993},"a":""}`}, []string{"headers,a,b.x", ",,1,", "up,,,", `,,"",9007199254740993`}},
		{CSVOptions{}, []string{`{"Temp, °C":1,"a.b":2,"a":{"b":3},"5\" pipe":4,"=x":5}`}, []string{`headers,"Temp, °C",a\.b,a.b,"5"" pipe",'=x`, ",,1,2,3,4,5"}},
		{CSVOptions{}, []string{`{"time":1,"value":2,"":3}`, `{"value":{"time":4}}`}, []string{"headers,value.value.time,value.value,value.,value.time", ",,1,2,3,", ",,,,,4"}},
		{CSVOptions{}, []string{`{"s":[{"t":1},2],"e":[],"n":null,"w":` + waveform + `}`}, []string{"headers,s.0.t,s.1,e,n,w", `,,1,2,[],,"` + waveform + `"`}},
		{CSVOptions{}, []string{"\ufeff" + `{"a": NaN, "b": nan, "c": true, "c": 2}`, "21.5"}, []string{"headers,a,b,c", ",,NaN,nan,true", "21.5,,,,"}},
		{CSVOptions{DecimalComma: true}, []string{`{"a":-1.5,"b":"2.5","c":"x.y"}`, "21.5"}, []string{"headers;a;b;c;number", ";;-1,5;2,5;x.y;", ";21.5;;;;;21,5"}},
		{CSVOptions{Fields: named}, []string{`{"time":"x","Temp, °C":1,"pos":{"x":2}}`}, []string{`headers,value.time,"Temp, °C",pos`, `,,x,1,"{""x"":2}"`}},
	} {
		got := strings.Split(strings.TrimSuffix(tableOf(t, c.o, c.values...), "\n"), "\n")
		if !slices.EqualFunc(got, c.want, strings.HasSuffix) {
			t.Errorf("%s gives\n%s", c.values, strings.Join(got, "\n"))
		}
	}
}

func TestLimitsOfAFieldSet(t *testing.T) {
	var s FieldSet
	for i := range FieldsMax + 1 {
		if err := s.Add(fmt.Appendf(nil, `{"f%d":1}`, i)); errors.Is(err, ErrTooManyFields) != (i == FieldsMax) {
			t.Fatalf("field %d: %v", i, err)
		}
	}
	if err := new(FieldSet).Add([]byte(`{"` + strings.Repeat("x", pathBytesMax) + `":{"a":1}}`)); !errors.Is(err, ErrTooManyFields) {
		t.Errorf("a long name: %v", err)
	}
	deep := &FieldSet{}
	if err := deep.Add([]byte(strings.Repeat("[", 100) + strings.Repeat("]", 100))); err != nil || len(deep.paths) != 1 || strings.Count(deep.paths[0], "0") != depthMax {
		t.Errorf("a deep value: %v, %v", deep.paths, err)
	}
}

func TestFormatTime(t *testing.T) {
	for offset, want := range map[int]string{0: "1970-01-01T00:00:00.001Z", 3600: "1970-01-01T01:00:00.001+01:00", -2670: "1970-01-01T00:00:00.001Z"} {
		if got := FormatTime(1, time.FixedZone("", offset)); got != want {
			t.Errorf("offset %d: %s", offset, got)
		}
	}
}

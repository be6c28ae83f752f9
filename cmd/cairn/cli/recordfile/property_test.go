package recordfile

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// save encodes a text as some editor would.
func save(t *rapid.T, text string) string {
	text = strings.ReplaceAll(text, "\n", rapid.SampledFrom([]string{"\n", "\r\n", "\r"}).Draw(t, "line end"))
	switch encoding := rapid.SampledFrom([]string{"plain", "marked", "utf-16le", "utf-16be"}).Draw(t, "encoding"); encoding {
	case "plain":
		return text
	case "marked":
		return "\ufeff" + text
	default:
		return encode(encoding, "\ufeff"+text)
	}
}

var words = rapid.Custom(func(t *rapid.T) string {
	pieces := rapid.SampledFrom([]string{"a", "Küche", "café", ",", ";", "\t", "|", "\n", `"`, " ", `\`, "<", "1"})
	return "x" + strings.Join(rapid.SliceOfN(pieces, 0, 5).Draw(t, "pieces"), "") + "x"
})

func decodeObjects(t *rapid.T, records []Record) (objects []map[string]any) {
	for _, r := range records {
		decoder := json.NewDecoder(strings.NewReader(string(r.Value)))
		decoder.UseNumber()
		var o map[string]any
		if err := decoder.Decode(&o); err != nil {
			t.Fatalf("%s: %v", r.Value, err)
		}
		objects = append(objects, o)
	}
	return objects
}

// drawTable returns rows of text, numbers and nulls. Column c0 is never null.
func drawTable(t *rapid.T) (names []string, rows []map[string]any) {
	isNumber := rapid.SliceOfN(rapid.Bool(), 2, 5).Draw(t, "number columns")
	for i := range isNumber {
		names = append(names, fmt.Sprint("c", i))
	}
	for range rapid.IntRange(1, 8).Draw(t, "rows") {
		row := map[string]any{}
		for i, name := range names {
			switch {
			case i > 0 && rapid.IntRange(0, 4).Draw(t, "null") == 0:
				row[name] = nil
			case isNumber[i]:
				row[name] = json.Number(rapid.StringMatching(`-?(0|[1-9]\d{0,20})(\.\d{1,2}|\.\d{4})?`).Draw(t, "number"))
			default:
				row[name] = words.Draw(t, "text")
			}
		}
		rows = append(rows, row)
	}
	return names, rows
}

func TestAnyTableSurvivesAnySpreadsheet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names, rows := drawTable(t)
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma = rapid.SampledFrom(delimiters).Draw(t, "delimiter")
		decimal := rapid.SampledFrom([]string{".", ","}).Draw(t, "decimal separator")
		if rapid.Bool().Draw(t, "sep line") {
			fmt.Fprintf(&text, "sep=%c\n", w.Comma)
		}
		padding := make([]string, rapid.SampledFrom([]int{1, len(names)}).Draw(t, "width of blank rows"))
		maybeBlank := func() {
			if rapid.Bool().Draw(t, "blank row") {
				_ = w.Write(padding)
			}
		}
		if rapid.Bool().Draw(t, "title") {
			_ = w.Write(append([]string{"Readings 2026"}, padding[1:]...))
		}
		maybeBlank()
		_ = w.Write(names)
		for _, row := range rows {
			maybeBlank()
			cells := make([]string, len(names))
			for i, name := range names {
				switch v := row[name].(type) {
				case json.Number:
					cells[i] = strings.Replace(string(v), ".", decimal, 1)
				case string:
					cells[i] = v
				}
			}
			_ = w.Write(cells)
		}
		w.Flush()
		records, _, err := readAll("a.csv", save(t, text.String()), Options{})
		if got := decodeObjects(t, records); err != nil || !reflect.DeepEqual(got, rows) {
			t.Fatalf("%v\n%s\ngot  %q\nwant %q", err, text.String(), got, rows)
		}
	})
}

func TestAnyJSONSurvivesAnyEditor(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		_, rows := drawTable(t)
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetIndent("", rapid.SampledFrom([]string{"", "  ", "\t"}).Draw(t, "indent"))
		if rapid.Bool().Draw(t, "array") {
			_ = encoder.Encode(rows)
		} else {
			for _, row := range rows {
				text.WriteString(rapid.SampledFrom([]string{"", "\n", " \n"}).Draw(t, "blank line"))
				_ = encoder.Encode(row)
			}
		}
		name := rapid.SampledFrom([]string{"a.json", "a.jsonl", "-"}).Draw(t, "name")
		records, _, err := readAll(name, save(t, text.String()), Options{})
		if got := decodeObjects(t, records); err != nil || !reflect.DeepEqual(got, rows) {
			t.Fatalf("%v\n%s\ngot  %q\nwant %q", err, text.String(), got, rows)
		}
	})
}

func TestNumbersAreValidJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cell := rapid.StringMatching(`[-+−]?[0-9.,' ]{0,9}([eE][-+]?\d{0,2})?`).Draw(t, "cell")
		for _, decimal := range ".," {
			if number, ok := parseNumber(cell, decimal); ok && json.Unmarshal([]byte(number), new(json.Number)) != nil {
				t.Fatalf("%q became %q", cell, number)
			}
		}
	})
}

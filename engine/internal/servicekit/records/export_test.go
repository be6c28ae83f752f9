package records

import (
	"bytes"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestCell(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", "+A1": "'+A1", "-A1": "'-A1", "@SUM(A1)": "'@SUM(A1)", " =1": " '=1", "\t=1": "\t'=1", "＝1": "'＝1", "-1+1": "'-1+1",
		"a;=1": "a;'=1", "a\n=1": "a\n'=1", `a;"=1`: `a;"'=1`, "a;-1.5;-2": "a;-1.5;-2", "a;-1-1": "a;'-1-1",
		"-1.5e3": "-1.5e3", "a=b": "a=b", `{"t":-1}`: `{"t":-1}`, "": "", "\xff": "base64:/w==", "\x1b[0m": "base64:G1swbQ==",
	} {
		if got := cell([]byte(text)); got != want {
			t.Errorf("cell(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestNoSeparatorExposesAFormula(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		got := cell([]byte(rapid.StringOf(rapid.RuneFrom([]rune("=+-@;\t\r\n\" a1."))).Draw(t, "text")))
		for _, part := range strings.FieldsFunc(got, func(r rune) bool { return strings.ContainsRune(";\t\r\n", r) }) {
			if part = strings.TrimLeft(part, `" `); part != "" && strings.ContainsAny(part[:1], "=+-@") && !isNumber(part) {
				t.Fatalf("%q has the cell %q", got, part)
			}
		}
	})
}

func TestExportFormats(t *testing.T) {
	records := []Record{
		{Partition: 1, Offset: 1<<53 + 1, Timestamp: 1767225600001, Key: []byte{}, Value: []byte(`{"id":9007199254740993,"name":"=x"}`)},
		{Key: []byte("\xff"), Headers: []Header{{"h", []byte("\u009b")}, {"\xfe", nil}}},
	}
	id, _ := ParseField("id")
	name, _ := ParseField("name")
	var lines, table bytes.Buffer
	for _, e := range []Exporter{NewJSONLines(&lines, "t"), NewCSV(&table, []Field{id, name})} {
		for i := range records {
			if err := e.Write(&records[i]); err != nil {
				t.Fatal(err)
			}
		}
		if err := e.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	const wantLines = `{"key":"","offset":9007199254740993,"partition":1,"timestamp":1767225600001,"topic":"t","value":"{\"id\":9007199254740993,\"name\":\"=x\"}"}
{"headers":[{"key":"h","value":"\u009b"},{"key":"\ufffd","key_base64":"/g==","value":null}],"key":"\ufffd","key_base64":"/w==","offset":0,"partition":0,"timestamp":0,"topic":"t","value":null}
`
	const wantTable = "\ufeff" + `partition,offset,time,key,value,headers,id,name
1,9007199254740993,2026-01-01T00:00:00.001Z,,"{""id"":9007199254740993,""name"":""=x""}",,9007199254740993,'=x
0,0,1970-01-01T00:00:00.000Z,base64:/w==,,"[{""key"":""h"",""value"":""\u009b""},{""key"":""\ufffd"",""key_base64"":""/g=="",""value"":null}]",,
`
	if lines.String() != wantLines || table.String() != wantTable {
		t.Fatalf("got\n%s%s", &lines, &table)
	}
}

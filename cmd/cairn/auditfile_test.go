package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/command/audit"
)

func TestAuditFilesInJSON(t *testing.T) {
	for _, x := range []struct{ field, text, want, problem string }{
		{field: "key", text: "k1\n", want: "k1\n"},
		{field: "key", text: "\ufeff{\"key\":\"k1\"}\r\n\ufeff{\"key\":\"k2\"}", want: "k1\nk2\n"},
		{field: "proof", text: `{"index":0,"proof":"p\n"}`, want: "p\n\n"},
		{field: "checkpoint", text: `{"checkpoint":"a\n"} {"key":"t-0","value":"b\n"}`, want: "a\n\nb\n\n"},
		{field: "checkpoint", text: `{"key":"k","partitions":[{"checkpoint":"a\n"},{"checkpoint":"b\n"}]}`, want: "a\nb\n\n"},
		{field: "checkpoint", text: `{"checkpoint":"a\n"} {"key":"k"}`, problem: "JSON value 2 has no checkpoint"},
		{field: "checkpoint", text: `{"checkpoint":"a\n"} {"checkp`, problem: "JSON value 2: unexpected EOF"},
	} {
		c := new(cobra.Command)
		c.SetIn(strings.NewReader(x.text))
		got, err := audit.ReadAuditFile(c, "-", x.field)
		if string(got) != x.want || (err == nil) != (x.problem == "") || err != nil && !strings.HasSuffix(err.Error(), x.problem) {
			t.Errorf("%q: %q, %v", x.text, got, err)
		}
	}
}

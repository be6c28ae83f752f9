package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func shown(t interface{ Fatal(...any) }, v any) string {
	var out bytes.Buffer
	if err := (Printer{W: &out, JSON: true}).Object(map[string]any{"value": v}); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// Different bytes print differently, and the bytes can be had back. UTF-8 is printed as
// encoding/json prints texts.
func TestJSONTellsBytesApart(t *testing.T) {
	few := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 'a', '<', 0xc3, 0xa9, 0xef, 0xbf, 0xbd, 0xff}), 0, 4)
	rapid.Check(t, func(t *rapid.T) {
		a, b := few.Draw(t, "a"), few.Draw(t, "b")
		if (shown(t, a) == shown(t, b)) != bytes.Equal(a, b) {
			t.Fatalf("%q and %q are shown as %s and %s", a, b, shown(t, a), shown(t, b))
		}
		if shown(t, a) != shown(t, string(a)) {
			t.Fatalf("%q differs as bytes and as text", a)
		}
		var back struct {
			Value  string
			Base64 *string `json:"value_base64"`
		}
		if err := json.Unmarshal([]byte(shown(t, a)), &back); err != nil {
			t.Fatal(err)
		}
		got := []byte(back.Value)
		if back.Base64 != nil {
			got, _ = base64.StdEncoding.DecodeString(*back.Base64)
		}
		if !bytes.Equal(got, a) || (back.Base64 == nil) != utf8.Valid(a) {
			t.Fatalf("%q is shown as %s", a, shown(t, a))
		}
	})
	if got := shown(t, []byte(nil)); got != "{\"value\":null}\n" {
		t.Error(got)
	}
}

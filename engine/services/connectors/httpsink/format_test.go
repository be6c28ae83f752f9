package httpsink

import (
	"bytes"
	"encoding/json"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/dispatch"
	"cairn/engine/services/connect/peer"
)

// Whatever the values are, a body has one element for each record that the format accepts.
func TestValuesCannotChangeTheStructureOfABody(t *testing.T) {
	values := rapid.OneOf(rapid.SliceOf(rapid.Byte()), rapid.Map(
		rapid.SampledFrom([]string{`1,2`, `],[`, "{\n \"a\": 1\r\n}\n", "a\nb", "m v=1\n", `"\xff"`, "\uFEFF{}", ""}), func(s string) []byte { return []byte(s) }))
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.SampledFrom([]format{recordsFormat, jsonFormat, linesFormat}).Draw(t, "format")
		var items []dispatch.Item
		for _, value := range rapid.SliceOfN(values, 1, 5).Draw(t, "values") {
			r := &records.Record{Value: value}
			if encoded, err := f.encode("t", r); err == nil {
				items = append(items, dispatch.Item{Record: r, Data: encoded})
			} else if f == recordsFormat {
				t.Fatal(err)
			}
		}
		if len(items) == 0 {
			return
		}
		body := f.join(items)
		count := bytes.Count(body, []byte("\n"))
		if f != linesFormat {
			var elements []json.RawMessage
			if err := json.Unmarshal(body, &elements); err != nil {
				t.Fatal(err)
			}
			count = len(elements)
		}
		if count != len(items) {
			t.Fatalf("%d elements for %d records: %q", count, len(items), body)
		}
	})
}

func TestRecordsFormat(t *testing.T) {
	got, _ := recordsFormat.encode("t", &records.Record{Offset: 7, Timestamp: 9, Value: []byte{0xff}, Headers: []records.Header{{Key: "h", Value: []byte{}}}})
	if want := `{"topic":"t","partition":0,"offset":7,"timestamp_ms":9,"key":null,"value":null,"value_base64":"/w==","headers":[{"key":"h","value":""}]}`; string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestVerdicts(t *testing.T) {
	for want, statuses := range map[peer.Signal][]int{
		peer.Accepted: {200, 202, 204}, peer.Unavailable: {301, 307, 401, 407, 429, 503}, peer.Oversized: {413},
		peer.Unexplained: {403, 404, 408, 409, 500, 502}, peer.Rejected: {400, 415, 422},
	} {
		for _, status := range statuses {
			if got := peer.SignalOfStatus(status); got != want {
				t.Errorf("status %d: signal %d, want %d", status, got, want)
			}
		}
	}
}

func TestWrongSettingsAreNamed(t *testing.T) {
	for _, c := range [][2]string{
		{"url", "example.com/in"}, {"url", "http://u:p@example.com"}, {"url", "http://{topic}.example.com/"}, {"url", "http://example.com/{key}"},
		{"url.secret", "unused"}, {"header.X-A", "a\r\nX-B: b"}, {"header.X A", "a"}, {"header.content-length", "1"}, {"token", "a\nb"}, {"content.type", "a\nb"},
	} {
		values := map[string]string{"url": "http://example.com/{topic}", "topics": "t"}
		values[c[0]] = c[1]
		if _, err := Type().Parse(values, false); len(settings.SettingErrors(err)) != 1 || settings.SettingErrors(err)[0].Setting != c[0] {
			t.Errorf("%s=%q: %v", c[0], c[1], err)
		}
	}
}

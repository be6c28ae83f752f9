package kafkaapi

import (
	"bufio"
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
)

func TestAPageEncodedInPiecesEqualsOneEncodedAtOnce(t *testing.T) {
	value := rapid.Custom(func(t *rapid.T) []byte {
		unit := rapid.OneOf(rapid.StringN(0, 5, 20), rapid.SampledFrom([]string{"\xff", "a€\"", "😀\u009b\\ and text", "null"})).Draw(t, "unit")
		if unit == "null" {
			return nil
		}
		return []byte(strings.Repeat(unit, rapid.SampledFrom([]int{1, 7, pieceBytes / 2}).Draw(t, "times")))
	})
	rapid.Check(t, func(t *rapid.T) {
		var list []records.Record
		for i, v := range rapid.SliceOfN(value, 0, 2).Draw(t, "values") {
			list = append(list, records.Record{Offset: int64(i), Key: []byte("k\u202e"), Value: v, Headers: []records.Header{{Key: "h"}}})
		}
		page := RecordPage{Items: recordsOf(list), Next: rapid.StringN(0, 2, 8).Draw(t, "next"), Remaining: 3}
		var out bytes.Buffer
		w := bufio.NewWriter(&out)
		page.WriteJSON(w)
		whole, err := route.Line(page)
		if err != nil || w.Flush() != nil {
			t.Fatal(err)
		}
		var got RecordPage
		if err := json.Unmarshal(out.Bytes(), &got); err != nil || !reflect.DeepEqual(got, page) || out.Len() != len(whole) {
			t.Fatalf("%v: %.300s", err, out.Bytes())
		}
	})
}

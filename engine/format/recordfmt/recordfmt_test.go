package recordfmt

import (
	"encoding/json"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"cairn/platform/plaintext"
)

func TestEveryRecordSurvivesTheRoundTrip(t *testing.T) {
	data := rapid.OneOf(rapid.Just([]byte(nil)), rapid.SliceOf(rapid.Byte()), rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) }))
	rapid.Check(t, func(t *rapid.T) {
		want := Record{
			Partition: new(rapid.Int32Min(0).Draw(t, "partition")), Timestamp: new(rapid.Int64Range(-1, timestampMax).Draw(t, "time")),
			Key: data.Draw(t, "key"), Value: data.Draw(t, "value"),
		}
		for range rapid.IntRange(0, 3).Draw(t, "headers") {
			want.Headers = append(want.Headers, Header{string(data.Draw(t, "name")), data.Draw(t, "header")})
		}
		stored := want
		stored.Topic, stored.Offset = "t", new(int64(0))
		line := Marshal(stored)
		var decoded any
		_ = json.Unmarshal(line, &decoded) // the next check would fail
		if again, _ := json.Marshal(decoded); string(line) != string(plaintext.EscapeJSON(again))+"\n" {
			t.Fatalf("encoding/json writes %s as %s", line, again)
		}
		if got, err := Unmarshal(line); err != nil || !reflect.DeepEqual(got, want) || !Detect(line) || Detect(Marshal(want)) {
			t.Fatalf("%s gives %+v, %v", line, got, err)
		}
	})
}

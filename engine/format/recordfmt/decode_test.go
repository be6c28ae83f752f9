package recordfmt

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func TestTheStrictDecoderAgreesWithTheLenientOne(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	var object func(depth int) string
	object = func(depth int) string {
		var members []string
		for range random.IntN(4) {
			name := pick("key", "value", "key_base64", "value_base64", "topic", "offset", "partition", "timestamp", "headers", "Key", "other")
			value := pick("null", `""`, `"YQ=="`, `"\"é\n\ud83d\ude00"`, `"\ud83d"`, "\"\xff\"", "7", "-0", "1.0", "1e2", "3000000000", "true", "[]", "[null]", "{}")
			if name == "headers" && depth == 0 && random.IntN(2) == 0 {
				value = "[" + object(1) + "," + object(1) + "]"
			}
			members = append(members, `"`+name+`":`+value)
		}
		return "{" + strings.Join(members, ",") + "}"
	}
	accepted := 0
	for range 20_000 {
		text := []byte(object(0))
		got, ok := decodeStrictly(text)
		want, err := decodeLeniently(text)
		if ok && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Fatalf("%s: got %+v, want %+v and the error %v", text, got, want, err)
		}
		if ok {
			accepted++
		}
		var content *string
		if want.Key != nil && json.Unmarshal(want.Key, &content) == nil && content != nil {
			if key, err := decodeBytes("key", want.Key, nil); err != nil || key == nil || string(key) != *content {
				t.Fatalf("%s: got %q and %v, want %q", want.Key, key, err, *content)
			}
		}
	}
	if accepted < 5000 {
		t.Errorf("the strict decoder has accepted only %d records", accepted)
	}
}

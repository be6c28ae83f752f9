package summary

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/format/recordfmt"
)

var flatObjects = []string{
	`{"a":-1.50,"b":"x y","c":null}`, `{ "b": true, "a": "7", "0": false }`, `{"a":0,"a":10}`, `{"":1,"b":"é","a":null}`,
}

// compareFlat reports whether the fast path takes a text, and checks that it then agrees with
// gjson.
func compareFlat(t *testing.T, text string) bool {
	members, flat := splitFlat(nil, text)
	if !flat {
		return false
	}
	general, valid := parseAny(text)
	if !valid || !json.Valid([]byte(text)) {
		t.Fatalf("%q is not JSON", text)
	}
	for _, f := range flatFinders {
		got, gotReason := f.text(document{text: text, nested: true, members: members})
		if want, wantReason := f.text(general); got != want || gotReason != wantReason {
			t.Fatalf("%s in %q is %q for reason %d, want %q for reason %d", f.Name, text, got, gotReason, want, wantReason)
		}
	}
	return true
}

var flatFinders = func() (list []finder) {
	for _, path := range []string{"a", "b", "0", "a.b", ""} {
		list = append(list, newFinder(must(recordfmt.ParseField(path))))
	}
	return list
}()

func TestFlatObjectsAgreeWithGJSON(t *testing.T) {
	const alphabet = "{}[]\":, \\\t-+.e019ab"
	r := rand.New(rand.NewPCG(1, 0))
	for _, object := range flatObjects {
		if !compareFlat(t, object) {
			t.Errorf("the fast path declines %s", object)
		}
		for range 20_000 {
			text := []byte(object)
			for range 1 + r.IntN(2) {
				at := r.IntN(len(text))
				text = slices.Replace(text, at, at+r.IntN(2), []byte(alphabet[r.IntN(len(alphabet)):])[:r.IntN(2)]...)
			}
			compareFlat(t, string(text))
			compareFlat(t, string(text[:r.IntN(len(text))]))
		}
	}
}

func FuzzFlat(f *testing.F) {
	for _, object := range flatObjects {
		f.Add(object)
	}
	f.Fuzz(func(t *testing.T, text string) { compareFlat(t, text) })
}

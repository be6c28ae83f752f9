package ordered

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestLikeAMap compares it with Go's.
func TestLikeAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var m Map[int]
		model := map[string]int{}
		for i := range rapid.IntRange(0, 200).Draw(t, "n") {
			key := fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "key"))
			old := m
			oldLen := old.Len()
			if rapid.Bool().Draw(t, "put") {
				m = m.Put(key, i)
				model[key] = i
			} else {
				m = m.Without(key)
				delete(model, key)
			}
			n := 0
			for range old.All("") {
				n++
			}
			if n != oldLen {
				t.Fatalf("an old version has %d entries, had %d", n, oldLen)
			}
		}
		var keys []string
		for k, v := range m.All("") {
			keys = append(keys, k)
			if model[k] != v {
				t.Fatalf("%s is %d, want %d", k, v, model[k])
			}
		}
		if !slices.Equal(keys, slices.Sorted(maps.Keys(model))) || m.Len() != len(model) {
			t.Fatalf("keys %v (len %d), want %v", keys, m.Len(), model)
		}
		least := fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "least"))
		i, there := slices.BinarySearch(keys, least)
		if there {
			i++
		}
		if k, v, ok := m.AtMost(least); ok != (i > 0) || ok && (k != keys[i-1] || v != model[k]) {
			t.Fatalf("at most %s is %s of %v", least, k, keys)
		}
	})
}

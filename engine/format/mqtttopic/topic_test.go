package mqtttopic

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestMatch(t *testing.T) {
	for pair, want := range map[string]bool{
		"a/# a": true, "a/# a/b/c": true, "a/+ a": false, "a/+ a/": true, "+/+ /a": true, "+ /a": false, "a a/b": false,
		"# $SYS/a": false, "+/a $SYS/a": false, "$SYS/# $SYS/a": true, "a/+ a/$b": true, "A a": false, "+/# a": true,
	} {
		if filter, name, _ := strings.Cut(pair, " "); Match(filter, name) != want {
			t.Errorf("Match(%q, %q) is not %v", filter, name, want)
		}
	}
}

func TestInvalidFilters(t *testing.T) {
	for _, filter := range []string{"", "a#", "#/a", "a/+b", "a\x00", "\xff", "\uffff", "$share/g", "$share//a", "$share/+/a", strings.Repeat("/", 201)} {
		if CheckFilter(filter) == nil {
			t.Errorf("%q is accepted", filter)
		}
	}
}

// The levels sort on both sides of the separator.
func randomTopic(r *rand.Rand, more ...string) string {
	choices, levels := append(more, "", "a", "a!", "a0", "b", "$", "é"), make([]string, 1+r.IntN(4))
	for i := range levels {
		levels[i] = choices[r.IntN(len(choices))]
	}
	return strings.Join(levels, "/")
}

func TestIndexesAgreeWithMatch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var names Names[bool]
	var filters Filters[string]
	hasName, hasFilter := map[string]bool{}, map[string]bool{}
	matching := func(all map[string]bool, match func(string) bool) []string {
		return slices.Sorted(slices.Values(slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(s string) bool { return !all[s] || !match(s) })))
	}
	for range 2500 {
		name, filter := randomTopic(r), randomTopic(r, "+", "+", "#")
		if CheckName(name) != nil || CheckFilter(filter) != nil {
			continue
		}
		if hasName[name] = !hasName[name]; hasName[name] {
			names.Set(name, true)
		} else {
			names.Delete(name)
		}
		if hasFilter[filter] = !hasFilter[filter]; hasFilter[filter] {
			filters.Add(filter, filter)
		} else {
			filters.Remove(filter, filter)
		}
		var got []string
		for found := range names.Matching(filter, "") {
			got = append(got, found)
		}
		if want := matching(hasName, func(s string) bool { return Match(filter, s) }); !slices.Equal(got, want) {
			t.Fatalf("the names for %q are %q, want %q", filter, got, want)
		}
		got = slices.Sorted(slices.Values(filters.AppendMatches(nil, name)))
		if want := matching(hasFilter, func(s string) bool { return Match(s, name) }); !slices.Equal(got, want) {
			t.Fatalf("the filters for %q are %q, want %q", name, got, want)
		}
	}
	for filter := range hasFilter {
		filters.Remove(filter, filter)
	}
	if filters.root.only != nil || filters.root.children != nil {
		t.Error("the empty trie has nodes")
	}
}

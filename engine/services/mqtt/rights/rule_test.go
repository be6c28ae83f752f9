package rights

import (
	"strings"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/format/mqtttopic"
)

// paths returns all paths of up to depth levels that pass the check.
func paths(depth int, check func(string) error, levels ...string) (valid []string) {
	for last := levels; depth > 0; depth-- {
		var next []string
		for _, p := range last {
			if check(p) == nil {
				valid = append(valid, p)
			}
			for _, level := range levels {
				next = append(next, p+"/"+level)
			}
		}
		last = next
	}
	return valid
}

func TestOverlapAgreesWithMatchingEachTopic(t *testing.T) {
	// Below a common first level, empty levels and a/# have no special cases.
	isFilter := func(s string) error { return mqtttopic.CheckFilter("r/" + s) }
	names := []string{"r"}
	for _, name := range paths(4, isFilter, "a", "ann", "other", "") {
		names = append(names, "r/"+name)
	}
	for _, pattern := range paths(3, isFilter, "a", userLevel, "", "+", "#") {
		a := v1.MQTTACL{Permission: Allow, Filter: "r/" + pattern}
		plain := strings.ReplaceAll(a.Filter, userLevel, "ann")
		for _, filter := range paths(3, isFilter, "a", "ann", "", "+", "#") {
			filter = "r/" + filter
			wantSome, wantAll := false, true
			for _, name := range names {
				if mqtttopic.Match(filter, name) {
					wantSome, wantAll = wantSome || mqtttopic.Match(plain, name), wantAll && mqtttopic.Match(plain, name)
				}
			}
			if some, all := overlap(&a, new(newSubject("ann", "")), filter); some != wantSome || all != wantAll {
				t.Fatalf("ACL %q, filter %q: some %v, all %v; want %v, %v", a.Filter, filter, some, all, wantSome, wantAll)
			}
		}
	}
}

func TestDenyWinsAndNamesAreNoWildcards(t *testing.T) {
	rule := func(permission, filter string) v1.MQTTACL {
		return v1.MQTTACL{Permission: permission, Operation: Read, Filter: filter}
	}
	s := ruleSet{{rule(Allow, "own/{user}/#"), rule(Allow, "+/open/#")}, {rule(Deny, "own/+/key"), rule(Deny, "+/open/{user}")}}
	for c, want := range map[[2]string]bool{
		{"ann", "own/ann/x"}: true, {"ann", "#"}: true, {"ann", "$a/open/bob"}: true, {"", "a/open"}: true,
		{"ann", "own/bob/x"}: false, {"ann", "own/ann/key"}: false, {"ann", "own/+/key"}: false, {"ann", "$a/open/ann"}: false,
		{"ann", "own/{user}/x"}: false, {"+", "own/ann/x"}: false, {"#", "own/ann"}: false, {"ann/x", "own/ann/x"}: false,
		{"", "own//x"}: false, {"a/b", "a/open/x"}: false,
	} {
		who := new(newSubject(c[0], ""))
		if got := s.allows(who, Read, c[1]); got != want || s.allows(who, Write, c[1]) {
			t.Errorf("user %q on %q: reads %v, want %v and no write", c[0], c[1], got, want)
		}
	}
}

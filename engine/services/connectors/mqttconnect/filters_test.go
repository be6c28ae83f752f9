package mqttconnect

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

func randomName(r *rand.Rand, levels ...string) string {
	name := make([]string, 1+r.IntN(3))
	for i := range name {
		if name[i] = levels[r.IntN(len(levels))]; name[i] == "#" {
			return strings.Join(name[:i+1], "/")
		}
	}
	return strings.Join(name, "/")
}

// matcher implements section 4.7 of MQTT 5 independently of covers.
func matcher(filter string) func(topic string) bool {
	pattern := regexp.MustCompile("^" + strings.NewReplacer("$", `\$`, "+", "[^/]*", "/#", "(/.*)?", "#", ".*").Replace(filter) + "$")
	return func(topic string) bool {
		return pattern.MatchString(topic) && (!strings.HasPrefix(topic, "$") || strings.HasPrefix(filter, "$"))
	}
}

// All messages of a topic are equal, which is the hardest case.
func TestEachWantedMessageIsKeptOnce(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		s, identifiers, oneCopy := &selection{}, r.IntN(2) == 0, r.IntN(3) == 0
		for range 1 + r.IntN(5) {
			s.wanted = append(s.wanted, randomName(r, "a", "b", "", "$s", "+", "+", "#"))
		}
		plan, matches := planFilters(s.wanted, !identifiers, nil), map[string]func(string) bool{}
		for _, f := range slices.Concat(plan, s.wanted) {
			if matches[f] = matcher(f); !slices.Contains(s.wanted, f) {
				s.merged = append(s.merged, f)
			}
		}
		if s.overlaps = overlapping(plan); identifiers {
			s.identified = s.overlaps
		}
		var c copies
		for range 60 {
			topic, kept, want := randomName(r, "a", "b", "", "$s"), 0, 0
			if slices.ContainsFunc(s.wanted, func(f string) bool { return matches[f](topic) }) {
				want = 1
			}
			sent := slices.DeleteFunc(slices.Clone(plan), func(f string) bool { return !matches[f](topic) })
			if oneCopy {
				sent = sent[:min(len(sent), 1)]
			}
			for _, i := range r.Perm(len(sent)) {
				d := &mqttclient.Delivery{Message: mqttclient.Message{Topic: topic}}
				if identifiers {
					d.Subscription = identifierOf(sent[i])
				}
				if c.classify(s, d) != skip {
					kept++
				}
			}
			if kept != want {
				t.Fatalf("seed %d: filters %q as %q keep %q %d times", seed, s.wanted, plan, topic, kept)
			}
		}
	}
}

func TestRefusedAndSharedFiltersAreNotWidened(t *testing.T) {
	for _, wanted := range [][]string{{"#", "a/b"}, {"a/+", "+/b"}, {"$share/g/a/+", "$share/g/+/b", "a/b"}} {
		if plan := planFilters(wanted, true, map[string]bool{"#": true, "+/+": true}); !slices.Equal(plan, wanted) {
			t.Errorf("%q gives %q", wanted, plan)
		}
	}
}

func TestCopiesWithoutIdentifiersAreCountedUntilOneComesAlone(t *testing.T) {
	var c copies
	var got []disposition
	for _, payload := range []byte("11233") {
		d := &mqttclient.Delivery{Message: mqttclient.Message{Topic: "a/b", Payload: []byte{payload}}}
		got = append(got, c.classify(&selection{overlaps: []string{"a/+", "+/b"}}, d))
	}
	if want := []disposition{keep, keepPossibleCopy, keep, keep, keep}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

package quorum

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// withWitnesses is like seats, but w marks a witness and z a server without Kafka. All other servers
// have a broker, which is registered unless they are unreachable or marked with s, for starting.
func withWitnesses(text string) Roles {
	r, words := seats(text), strings.Fields(text)
	has := func(id int64, letters string) bool {
		what, _, _ := strings.Cut(words[id-1], ".")
		return strings.ContainsAny(what, letters)
	}
	for i := range r.Seats {
		s := &r.Seats[i]
		s.NoBroker, s.Broker = has(s.Server, "w"), !has(s.Server, "wzxXs")
	}
	rack := r.Rack
	r.Rack = func(id int64) (string, bool) {
		if has(id, "w") {
			return WitnessRack, true
		}
		name, _ := rack(id)
		return name, r.Seats[id-1].Broker
	}
	return r
}

func TestVotersWithWitnesses(t *testing.T) {
	for _, c := range []struct {
		name, servers string
		votes         []int64 // nil means no change
	}{
		{"two data nodes and a witness", "L v vw", nil},
		{"the witness joins last", "L o ow", []int64{1, 2, 3}},
		{"a witness is never the only voter", "Lw o", []int64{2}},
		{"nor is a server without Kafka", "Lz o", []int64{2}},
		{"the only voter's broker is starting", "Lsy o", nil},
		{"an operator has demoted the data node", "Lw ot", nil},
		{"the witness decides between two racks", "L.a v.a v.b ow", []int64{1, 3, 4}},
		{"three racks need no witness", "L.a v.b v.c ow", nil},
		{"four data nodes and a witness", "L v v o ow", []int64{1, 2, 3, 4, 5}},
		{"a second witness is a spare", "L v vw ow", nil},
		{"the spare replaces a witness", "L v vwX ow", []int64{1, 2, 4}},
		{"two witnesses are no majority", "L vw vw o", []int64{1, 3, 4}},
		{"the unreachable witness gives way", "L vw vwx o", []int64{1, 2, 4}},
		{"a leading witness keeps its vote", "Lw vw vx o", []int64{1, 3, 4}},
		{"no server has a broker", "Lz vz vz oz", nil},
	} {
		got, why := withWitnesses(c.servers).Next(true)
		if !slices.Equal(got, c.votes) || (got == nil) != (why == "") {
			t.Errorf("%s: the voters are %v, want %v: %q", c.name, got, c.votes, why)
		}
	}
}

// From any set of voters the roles converge, and every quorum then includes a data node if there are
// enough of them.
func TestWitnessesEndAsAMinority(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		kinds := rapid.SliceOfN(rapid.SampledFrom([]string{"w", "z", ".a", ".a", ".b", ".c"}), 1, 9).Draw(t, "servers")
		var r Roles
		votes := []int64{1}
		for changes := 0; votes != nil; changes++ {
			if changes > 10 {
				t.Fatalf("the voters keep changing: %v", votes)
			}
			words := make([]string, len(kinds))
			for i, kind := range kinds {
				words[i] = "o" + kind
			}
			for _, id := range votes {
				words[id-1] = "v" + kinds[id-1]
			}
			words[votes[0]-1] = "L" + kinds[votes[0]-1]
			r = withWitnesses(strings.Join(words, " "))
			votes, _ = r.Next(true)
		}
		lacking, spare := 0, false
		for _, s := range r.Seats {
			if s.Votes && !s.Broker {
				lacking++
			}
			spare = spare || (s.Broker && !s.Votes)
		}
		if n := len(r.voters()); n%2 == 0 || (spare && lacking >= Majority(n)) {
			t.Fatalf("%d of the voters %v have no broker", lacking, r.voters())
		}
	})
}

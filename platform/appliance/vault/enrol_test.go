package vault

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/tang"
)

// site runs real vaults. Its roster stands for the replicated tree.
type site struct {
	status.Roster
	cards map[int32]*card // also of former members
}

func newSite(size int) *site {
	s := &site{status.Roster{Machines: map[int32]status.Enrolment{}}, map[int32]*card{}}
	for range size {
		s.add()
	}
	return s
}

func (s *site) add() {
	node := int32(len(s.cards) + 1)
	s.cards[node], s.Members = newCard(), append(s.Members, node)
	must(0, format(s.cards[node]))
}

// round is that of the service: it publishes only what is stored.
func (s *site) round(node int32, publish bool) {
	v := recovered(s.cards[node], ownerKey)
	if v.Enrol(node, s.Roster) == nil && publish {
		s.Machines[node] = v.Enrolment()
	}
}

func (s *site) settle() {
	for _, node := range slices.Repeat(s.Members, 3) {
		s.round(node, true)
	}
}

// opens reports whether any key on one card opens any slot of another, while both are locked.
func opens(holder, locked *card) bool {
	v := must(Open(locked))
	for _, key := range must(Open(holder)).Record().Keys {
		for _, slot := range v.Record().Slots {
			if slot.Public == key.Public {
				r := must(tang.NewRecovery(slot.Public, slot.JWE))
				return v.Unlock(must(r.Finish(must(key.Respond(r.Request))))) == nil
			}
		}
	}
	return false
}

func TestPowerCutsDuringEnrolment(t *testing.T) {
	s := newSite(2)
	s.settle()
	cutRound := func() {
		enrol := func(c *card) error { return recovered(c, ownerKey).Enrol(1, s.Roster) }
		atEachCut(t, s.cards[1], enrol, func(c *card, _ bool) {
			if recovered(c, ownerKey) == nil || !opens(s.cards[2], c) || !opens(c, s.cards[2]) {
				t.Error("a way to unlock is lost")
			}
		})
	}
	s.add()
	s.round(3, true)
	cutRound()
	s.settle()
	before := must(Open(s.cards[1])).Record()
	s.Members = []int32{1, 2}
	cutRound()
	s.round(1, true)
	if got := fmt.Sprint(s.Unrevoked()); got != "map[3:[2]]" || !opens(s.cards[2], s.cards[3]) {
		t.Errorf("while node 2 is offline, the incomplete evictions are %s", got)
	}
	for _, deleted := range []string{base64.StdEncoding.EncodeToString(before.Keys[3].Private), before.Slots[3].JWE} {
		if bytes.Contains(s.cards[1].bytes(0, luks.DataOffset), []byte(deleted)) {
			t.Errorf("the card still has %s", deleted)
		}
	}
	s.Members = []int32{8, 9}
	s.round(1, false)
	if !opens(s.cards[2], s.cards[1]) {
		t.Error("another cluster's roster has deleted a slot")
	}
}

func TestRandomHistories(t *testing.T) {
	seeds := uint64(20)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, random := newSite(3), rand.New(rand.NewPCG(seed, 0))
			for range 40 {
				s.step(random)
				s.checkReports(t)
			}
			s.settle()
			s.checkReports(t)
			for _, node := range s.Members {
				if len(s.Unlockers(node)) != len(s.Members)-1 || len(s.Unrevoked()) > 0 {
					t.Errorf("%v of %v unlock node %d; incomplete: %v", s.Unlockers(node), s.Members, node, s.Unrevoked())
				}
			}
		})
	}
}

func (s *site) step(random *rand.Rand) {
	i := random.IntN(len(s.Members))
	switch node, event := s.Members[i], random.IntN(12); {
	case event == 0 && len(s.Members) > 2:
		s.Members = slices.Delete(s.Members, i, i+1)
	case event == 1 && len(s.Members) < 4:
		s.add()
	case event < 6:
		s.cards[node].left = random.IntN(6)
		s.round(node, false)
		s.cards[node] = s.cards[node].afterCut(random)
	default:
		s.round(node, true)
	}
}

// checkReports compares what the owner is told with what the cards can do.
func (s *site) checkReports(t *testing.T) {
	for node, c := range s.cards {
		for _, holder := range s.Members {
			if !slices.Contains(s.Members, node) {
				if !slices.Contains(s.Unrevoked()[node], holder) && opens(s.cards[holder], c) {
					t.Fatalf("node %d still unlocks the evicted node %d, and that is not reported", holder, node)
				}
			} else if slices.Contains(s.Unlockers(node), holder) && !opens(s.cards[holder], c) {
				t.Fatalf("node %d is reported to unlock node %d, but cannot", holder, node)
			}
		}
	}
}

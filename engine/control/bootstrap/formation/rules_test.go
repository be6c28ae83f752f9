package formation

import (
	"cmp"
	"reflect"
	"strings"
	"testing"
	"time"
)

// machineB has heard machines with the given keys and state. It started at time 0.
func machineB(expect int, own Kept, now time.Duration, others map[string]Status) *Bootstrap {
	f := NewBootstrap(expect, Machine{"b", "b:1"}, true, 1, own, 0)
	for key, s := range others {
		s.Key = key
		f.seen[key] = peerStatus{Status: s, at: now, address: key + ":1"}
	}
	return f
}

func TestWhenAMachineProposesACluster(t *testing.T) {
	free, bound := Status{Expect: 2}, Status{Expect: 2, Kept: Kept{Promised: &Set{Round: 6}}}
	for name, c := range map[string]struct {
		expect int
		others map[string]Status
		round  uint64 // 0 for no proposal
	}{
		"alone":                   {1, nil, 1},
		"it only joins":           {0, nil, 0},
		"too few":                 {2, nil, 0},
		"as expected":             {2, map[string]Status{"c": free}, 1},
		"one more":                {2, map[string]Status{"c": free, "d": free}, 1},
		"enough for two clusters": {2, map[string]Status{"c": free, "d": free, "e": free}, 0},
		"a lower key":             {2, map[string]Status{"a": free}, 0},
		"another size":            {2, map[string]Status{"c": {Expect: 3}}, 0},
		"after a promise":         {2, map[string]Status{"a": bound, "c": free}, 7},
		"after a refusal":         {2, map[string]Status{"c": {Expect: 2, Kept: Kept{Floor: 4}}}, 5},
	} {
		f := machineB(c.expect, Kept{}, time.Hour, c.others)
		if f.proposal(time.Hour, "") != nil || f.proposal(time.Hour+gatherTime-1, "") != nil {
			t.Errorf("%s: it does not wait for more machines", name)
		}
		if s := cmp.Or(f.proposal(time.Hour+gatherTime, ""), &Set{}); s.Round != c.round || (c.round > 0 && len(s.Machines) != c.expect) {
			t.Errorf("%s: it proposes %+v", name, s)
		}
	}
}

func TestWhenAMachineCommitsToAProposal(t *testing.T) {
	s := &Set{ID: strings.Repeat("a", 2*idBytes), Round: 2, Machines: []Machine{{Key: "a"}, {Key: "b"}, {Key: "c"}}}
	promised, begun, refused := Kept{Promised: s}, Kept{Promised: s, Begun: true}, Kept{Promised: s, Refused: true}
	dead := Kept{Floor: 2, Dead: []string{s.ID}}
	for name, c := range map[string]struct {
		a, own, c Kept
		now       time.Duration
		want      Kept
	}{
		"all have promised":    {promised, promised, promised, 0, begun},
		"one has committed":    {begun, promised, Kept{}, 0, begun},
		"before the timeout":   {promised, promised, Kept{}, beginMax - 1, promised},
		"at the timeout":       {promised, promised, Kept{}, beginMax, refused},
		"a commit is final":    {refused, begun, Kept{}, beginMax, begun},
		"a refusal is final":   {begun, refused, begun, 0, refused},
		"one has refused":      {refused, promised, promised, 0, dead},
		"known to have failed": {promised, Kept{Promised: s, Dead: dead.Dead}, promised, 0, dead},
		"a stronger proposal":  {Kept{Promised: &Set{Round: 3}}, promised, promised, 0, refused},
		"that one was refused": {Kept{Promised: &Set{Round: 3}, Refused: true}, promised, promised, 0, promised},
		"a weaker proposal":    {Kept{Promised: &Set{Round: 1}}, promised, promised, 0, promised},
	} {
		f := machineB(3, c.own, c.now, map[string]Status{"a": {Kept: c.a}, "c": {Kept: c.c}})
		f.there = true
		f.evaluate(c.now, s)
		if !reflect.DeepEqual(f.kept, c.want) || f.there != (c.want.Promised != nil) {
			t.Errorf("%s: got %+v", name, f.kept)
		}
	}
}

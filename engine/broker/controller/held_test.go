package controller

import (
	"fmt"
	"testing"
	"time"

	"cairn/engine/kafka/settings"
)

func TestAReplicaLeadsAfterAShutdownUnlessItMissedACommit(t *testing.T) {
	for meanwhile, want := range map[string]string{
		"advance 0s":     "leader 1, ISR [1], unproven from 100",
		"insync 2 t:0 2": "leader -1, ISR []",
	} {
		r := newComparingSite("assign=1,2")
		r.do("leave 1", "unregister 1", meanwhile, "leave 2", "unregister 2")
		r.start(1, "clean")
		r.do("advance 18s")
		r.want(t, want)
	}
}

func TestWhoIsHeld(t *testing.T) {
	for _, c := range []struct {
		commands []string
		want     string
	}{
		{nil, "true [3]"},
		{[]string{"insync 1 t:0 1,2"}, "false []"},
		{[]string{"unregister 2"}, "false [3 2]"},
		{[]string{"unregister 2", "register 2", "insync 1 t:0 1,2"}, "true [3]"},
		{[]string{"register 3", "insync 1 t:0 1,2,3"}, "false []"},
	} {
		r := newComparingSite("assign=1,2,3")
		r.do("unregister 3")
		for _, command := range c.commands {
			r.do(command)
		}
		if got := fmt.Sprint(r.partition().Held, r.partition().ELR); got != c.want {
			t.Errorf("%v: got %s, want %s", c.commands, got, c.want)
		}
	}
}

func TestRaftAndPartitionsShareTheDefaultWait(t *testing.T) {
	explicit := map[string]string{"cairn.election.wait.ms": "18000"}
	for _, c := range []struct {
		set                    map[string]string
		reachedAt, began, want int
	}{{nil, 0, 5, 23}, {nil, 100, 101, 118}, {nil, 100, 119, 122}, {nil, 100, 136, 154}, {explicit, 100, 119, 137}} {
		s := settings.NewBroker(settings.NewStatic(nil, c.set), nil, nil)
		if got := waitEnd(s, time.Duration(c.began)*time.Second, time.Duration(c.reachedAt)*time.Second); got != time.Duration(c.want)*time.Second {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

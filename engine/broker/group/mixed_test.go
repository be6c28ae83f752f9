package group

import (
	"encoding/binary"
	"fmt"
	"maps"
	"testing"
	"time"

	"cairn/engine/broker/group/assign"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"
)

// oldClient is a member of the classic protocol with the cooperative assignor, as Java's consumer
// is: it reads on through a rebalance, gives up what it is not assigned any more, and then joins
// again.
type oldClient struct {
	id     string
	epoch  int32
	has    map[assign.Partition]bool
	ticket Ticket // of the request that it waits for
	rejoin bool
	named  int
}

func (c *oldClient) metadata() []byte {
	b := []byte{0, 1, 0, 0, 0, 2, 0, 1, 'a', 0, 2, 'a', 'b', 0xff, 0xff, 0xff, 0xff}
	return append(b, encodeParts(c.has)...)
}

func encodeParts(has map[assign.Partition]bool) []byte {
	byTopic := map[string][]int32{}
	for p := range has {
		name := "a"
		if p.Topic[1] != 0 {
			name = "ab"
		}
		byTopic[name] = append(byTopic[name], p.Number)
	}
	b := binary.BigEndian.AppendUint32(nil, uint32(len(byTopic)))
	for _, name := range inOrder(byTopic) {
		b = binary.BigEndian.AppendUint32(appendString(b, name), uint32(len(byTopic[name])))
		for _, n := range byTopic[name] {
			b = binary.BigEndian.AppendUint32(b, uint32(n))
		}
	}
	return b
}

func decodeParts(t someTopics, all []NamedPartition) map[assign.Partition]bool {
	has := map[assign.Partition]bool{}
	for _, p := range all {
		id, _ := t.ID(p.Name)
		has[assign.Partition{Topic: id, Number: p.Number}] = true
	}
	return has
}

// lost says that the client has been thrown out.
func (c *oldClient) lost(id string) {
	c.id, c.epoch, c.has, c.rejoin = id, 0, map[assign.Partition]bool{}, true
}

// step does what the client would do next.
func (c *oldClient) step(b *servedBench) {
	topics := b.set.Topics.(someTopics)
	if c.ticket != 0 {
		response := b.reported[c.ticket]
		if response == nil {
			return
		}
		c.ticket = 0
		switch a := response.(type) {
		case *JoinResponse:
			switch a.Err {
			case nil:
				c.id, c.epoch = a.MemberID, a.Generation
				q := &Sync{Target: To("g"), Generation: c.epoch, MemberID: c.id}
				if a.Leader == c.id {
					q.Assignments = lead(topics, a.Members)
				}
				c.send(b, q)
			case kerr.MemberIDRequired:
				c.id = a.MemberID
			case kerr.UnknownMemberID:
				c.lost("")
			case kerr.RebalanceInProgress:
			default:
				b.t.Fatalf("join of %s: %v", c.id, a.Err)
			}
		case *SyncResponse:
			switch a.Err {
			case nil:
				all, ok := parseAssignment(a.Assignment)
				if !ok {
					b.t.Fatalf("%x", a.Assignment)
				}
				now := decodeParts(topics, all)
				c.rejoin = false
				for p := range c.has {
					c.rejoin = c.rejoin || !now[p]
				}
				c.has = now
			case kerr.UnknownMemberID:
				c.lost("")
			case kerr.IllegalGeneration:
				c.lost(c.id)
			case kerr.RebalanceInProgress:
			default:
				b.t.Fatalf("sync of %s: %v", c.id, a.Err)
			}
		}
		return
	}
	if c.rejoin {
		c.named++
		c.send(b, &Join{
			Target: To("g"), Version: 9, MemberID: c.id, ClientID: "c", Session: time.Minute, Rebalance: time.Minute, ProtocolType: "consumer",
			Protocols: []Protocol{{"cooperative-sticky", c.metadata()}}, Unique: fmt.Sprintf("%p-%d", c, c.named),
		})
		return
	}
	switch a := b.request(&Heartbeat{Target: To("g"), Generation: c.epoch, MemberID: c.id}).(*HeartbeatResponse); a.Err {
	case nil:
	case kerr.RebalanceInProgress:
		c.rejoin = true
	case kerr.UnknownMemberID:
		c.lost("")
	case kerr.IllegalGeneration:
		c.lost(c.id)
	default:
		b.t.Fatalf("heartbeat of %s: %v", c.id, a.Err)
	}
}

func (c *oldClient) send(b *servedBench, q Request) {
	b.request(q)
	c.ticket = b.ticket
}

// lead assigns partitions in turn, without those that another member still has.
func lead(topics someTopics, members []JoinMember) (out []Assignment) {
	owner := map[assign.Partition]int{}
	for i, m := range members {
		owned, _ := ownedIn(m.Metadata)
		for p := range decodeParts(topics, owned) {
			owner[p] = i
		}
	}
	gets := make([]map[assign.Partition]bool, len(members))
	for i := range gets {
		gets[i] = map[assign.Partition]bool{}
	}
	next := 0
	for _, name := range []string{"a", "ab"} {
		id, _ := topics.ID(name)
		for n := range topics.counts[name] {
			p := assign.Partition{Topic: id, Number: n}
			if i, ok := owner[p]; !ok || i == next%len(members) {
				gets[next%len(members)][p] = true
			}
			next++
		}
	}
	for i, m := range members {
		b := append([]byte{0, 1}, encodeParts(gets[i])...)
		out = append(out, Assignment{m.ID, append(b, 0xff, 0xff, 0xff, 0xff)})
	}
	return out
}

// Members of both protocols share a group, which changes over and back: no two read one partition,
// and in the end everything is read.
func TestMixedGroup(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		b := newServedBench(rt, map[string]int32{"a": 3, "ab": 4})
		var young []*servedClient
		var old []*oldClient
		named := 0
		var trace []string
		disjoint := func() {
			owners := map[assign.Partition]string{}
			take := func(id string, has map[assign.Partition]bool) {
				for p := range has {
					if other, ok := owners[p]; ok {
						rt.Fatalf("%s and %s both read partition %d of %s\n%v", other, id, p.Number, p.Topic[:2], trace)
					}
					owners[p] = id
				}
			}
			for _, c := range young {
				take(c.id, c.has)
			}
			for _, c := range old {
				take(c.id, c.has)
			}
		}
		for range rapid.IntRange(1, 80).Draw(rt, "steps") {
			do := rapid.SampledFrom([]string{"young", "old", "beat", "beat", "step", "step", "step", "step", "leave", "retire", "restart", "cut", "time"}).Draw(rt, "do")
			trace = append(trace, do)
			switch do {
			case "young":
				if len(young) < 3 {
					named++
					c := &servedClient{id: fmt.Sprint("m", named), has: map[assign.Partition]bool{}, topics: []string{"a", "ab"}}
					if err := c.beat(b, false); err != nil {
						rt.Fatalf("%s: %v\n%v", c.id, err, trace)
					}
					young = append(young, c)
				}
			case "old":
				if len(old) < 3 {
					c := &oldClient{has: map[assign.Partition]bool{}, rejoin: true}
					old = append(old, c)
					c.step(b)
				}
			case "beat":
				if len(young) > 0 {
					young[rapid.IntRange(0, len(young)-1).Draw(rt, "who")].beat(b, false)
				}
			case "step":
				if len(old) > 0 {
					old[rapid.IntRange(0, len(old)-1).Draw(rt, "who")].step(b)
				}
			case "leave":
				if len(young) > 0 {
					b.request(&Beat{Target: To("g"), MemberID: young[0].id, Epoch: -1, Rebalance: -1})
					young = young[1:]
				}
			case "retire":
				if len(old) > 0 {
					b.request(&Leave{Target: To("g"), Members: []Leaver{{MemberID: old[0].id}}})
					old = old[1:]
				}
			case "cut": // the response is lost, and of the records only the first ones are there after a power cut
				before := len(b.log)
				if len(young) > 0 && rapid.Bool().Draw(rt, "which") {
					young[rapid.IntRange(0, len(young)-1).Draw(rt, "who")].beat(b, true)
				} else if len(old) > 0 {
					old[rapid.IntRange(0, len(old)-1).Draw(rt, "who")].step(b)
				}
				b.log = b.log[:rapid.IntRange(before, len(b.log)).Draw(rt, "kept")]
				b.restart()
				for _, c := range old {
					c.ticket = 0
				}
			case "restart":
				b.restart()
				for _, c := range old {
					c.ticket = 0
				}
			case "time":
				b.pass(time.Second)
			}
			disjoint()
		}
		if len(young)+len(old) == 0 {
			return
		}
		for range 60 {
			for _, c := range young {
				if err := c.beat(b, false); err != nil && err != kerr.FencedMemberEpoch && err != kerr.UnknownMemberID {
					rt.Fatalf("%s: %v\n%v", c.id, err, trace)
				}
				disjoint()
			}
			for _, c := range old {
				c.step(b)
				disjoint()
			}
			b.pass(5 * time.Second) // a member that left while it joined is waited for
		}
		all := map[assign.Partition]bool{}
		for _, c := range young {
			maps.Copy(all, c.has)
		}
		for _, c := range old {
			maps.Copy(all, c.has)
		}
		if len(all) != 7 {
			rt.Fatalf("%d partitions are read by %d and %d\n%v\n%+v", len(all), len(young), len(old), trace, b.request(&DescribeServed{To("g")}))
		}
	})
}

// The last member of the new protocol leaves, and the coordinator goes before the others have
// joined again.
func TestRestartAfterDowngrade(t *testing.T) {
	for steps := range 5 { // that the other one takes towards its next assignment before the restart
		b := newServedBench(t, map[string]int32{"a": 3, "ab": 4})
		old := &oldClient{rejoin: true}
		young := &servedClient{id: "young", topics: []string{"a", "ab"}}
		for range 20 {
			old.step(b)
			young.beat(b, false)
		}
		if len(old.has) != 3 && len(old.has) != 4 {
			t.Fatalf("the member of the classic protocol has %v", old.has)
		}
		b.request(&Beat{Target: To("g"), MemberID: "young", Epoch: -1, Rebalance: -1})
		for range steps {
			before := len(b.log)
			old.step(b)
			if len(b.log) > before { // its assignment was not written in time
				b.log, old.ticket = b.log[:before], 0
			}
		}
		b.restart()
		for range 20 {
			old.step(b)
			b.pass(5 * time.Second)
		}
		if len(old.has) != 7 {
			t.Errorf("%d steps before the restart: the last member has %v", steps, old.has)
		}
	}
}

// A member of the new protocol comes while cooperative members wait for their assignment, and read
// on.
func TestUpgradeInRebalance(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3, "ab": 4})
	old := []*oldClient{{rejoin: true}, {rejoin: true}, {rejoin: true}}
	for range 20 {
		old[0].step(b)
		b.pass(time.Second)
	}
	for _, i := range []int{1, 1, 1, 0, 0, 2, 2, 2} { // the second one joins, and before all have synced the third
		old[i].step(b)
	}
	young := &servedClient{id: "young", topics: []string{"a", "ab"}}
	if young.beat(b, false); len(old[0].has) != 7 || len(young.has) != 0 {
		t.Fatalf("%v are read by a member that has not given them up, and %v by a new one", old[0].has, young.has)
	}
}

// A power cut keeps only the first records of a change of protocol. The group recovers from each of
// them.
func TestChangeCutShort(t *testing.T) {
	before := 0
	for cut := 0; ; cut++ {
		b := newServedBench(t, map[string]int32{"a": 3, "ab": 4})
		old := []*oldClient{{rejoin: true}, {rejoin: true}}
		for range 20 {
			old[0].step(b)
			old[1].step(b)
			b.pass(time.Second)
		}
		for range 9 { // the generation is far from an epoch that begins anew
			b.request(&Leave{Target: To("g"), Members: []Leaver{{MemberID: old[1].id}}})
			for range 20 {
				old[0].step(b)
				old[1].step(b)
				b.pass(time.Second)
			}
		}
		before = len(b.log)
		young := &servedClient{id: "young", topics: []string{"a", "ab"}}
		young.beat(b, false)
		if before+cut > len(b.log) {
			return
		}
		b.log = b.log[:before+cut]
		young.epoch, young.has = 0, nil
		b.restart()
		for range 40 {
			old[0].step(b)
			old[1].step(b)
			if err := young.beat(b, false); err != nil && err != kerr.FencedMemberEpoch && err != kerr.UnknownMemberID {
				t.Fatal(err)
			}
			b.pass(5 * time.Second)
		}
		if n := []int{len(old[0].has), len(old[1].has), len(young.has)}; n[0]+n[1]+n[2] != 7 || min(n[0], n[1], n[2]) < 2 {
			t.Errorf("after %d records of %d, members have %d partitions", cut, len(b.log)-before, n)
		}
	}
}

// A power cut keeps only the first records of a member's leaving. Its partitions get a reader all
// the same.
func TestLeaveCutShort(t *testing.T) {
	for cut := 0; ; cut++ {
		b := newServedBench(t, map[string]int32{"a": 3, "ab": 4})
		stays, leaves := &servedClient{id: "stays", topics: []string{"a", "ab"}}, &servedClient{id: "leaves", topics: []string{"a", "ab"}}
		for range 9 {
			stays.beat(b, false)
			leaves.beat(b, false)
		}
		before := len(b.log)
		b.request(&Beat{Target: To("g"), MemberID: "leaves", Epoch: -1, Rebalance: -1})
		if before+cut > len(b.log) {
			return
		}
		b.log = b.log[:before+cut]
		b.restart()
		for range 20 {
			stays.beat(b, false)
			b.pass(5 * time.Second)
		}
		if len(stays.has) != 7 {
			t.Errorf("after %d records of %d, %d partitions are read", cut, len(b.log)-before, len(stays.has))
		}
	}
}

// Where the log held more than there is room for, a classic member of a served group may join
// again.
func TestRejoinWithoutSpace(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3, "ab": 4})
	old := &oldClient{rejoin: true}
	(&servedClient{id: "young", topics: []string{"a", "ab"}}).beat(b, false)
	for range 9 {
		old.step(b)
	}
	b.Configure(b.set, -1<<20)
	for old.rejoin = true; old.ticket == 0; {
		old.step(b)
	}
	if a := b.reported[old.ticket].(*JoinResponse); a.Err != nil {
		t.Fatal(a.Err)
	}
}

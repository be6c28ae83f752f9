package group

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// readsA is the metadata of a classic member that reads topic a: no user data, and nothing that it
// has.
var readsA = []byte{0, 1, 0, 0, 0, 1, 0, 1, 'a', 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0}

func classicJoin(id string) *Join {
	return &Join{
		Target: To("g"), Version: 9, MemberID: id, ClientID: "c", Session: 10 * time.Second, Rebalance: time.Minute, ProtocolType: "consumer",
		Protocols: []Protocol{{"range", readsA}}, Unique: "u",
	}
}

func firstBeat(id string) *Beat {
	return &Beat{Target: To("g"), MemberID: id, Rebalance: time.Minute, Topics: []string{"a"}, OwnedKnown: true}
}

// classicGroup has a stable member of the classic protocol, and returns its id.
func classicGroup(t *testing.T, b *servedBench) string {
	id := b.request(classicJoin("")).(*JoinResponse).MemberID
	ticket := b.ticket + 1
	b.request(classicJoin(id))
	b.pass(0)
	joined, ok := b.reported[ticket].(*JoinResponse)
	if !ok || joined.Err != nil {
		t.Fatalf("%+v", joined)
	}
	sync := &Sync{Target: To("g"), Generation: joined.Generation, MemberID: id, Assignments: []Assignment{{id, hasA}}}
	if a := b.request(sync).(*SyncResponse); a.Err != nil {
		t.Fatal(a.Err)
	}
	return id
}

// hasA is an assignment of partitions 0 to 2 of topic a.
var hasA = []byte{0, 0, 0, 0, 0, 1, 0, 1, 'a', 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 2, 0xff, 0xff, 0xff, 0xff}

// A client that was given an id by the classic protocol, and has not come back with it, does not
// stand in the way of the new one.
func TestServeWithPendingJoin(t *testing.T) {
	for _, members := range []bool{false, true} {
		b := newServedBench(t, map[string]int32{"a": 3})
		if members {
			classicGroup(t, b)
		}
		pending := b.request(classicJoin("")).(*JoinResponse)
		if pending.Err != kerr.MemberIDRequired {
			t.Fatal(pending.Err)
		}
		if a := b.request(firstBeat("new")).(*BeatResponse); a.Err != nil {
			t.Fatalf("with members %v: %v", members, a.Err)
		}
		b.pass(time.Minute)
		if a := b.request(firstBeat("new")).(*BeatResponse); a.Err != nil {
			t.Fatal(a.Err)
		}
	}
}

// A group that is full stays as it is.
func TestUpgradeOfFullGroup(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	b.set.ConsumersMax = 1
	b.Configure(b.set, 1<<30)
	id := classicGroup(t, b)
	if a := b.request(firstBeat("new")).(*BeatResponse); a.Err != kerr.GroupMaxSizeReached {
		t.Fatal(a.Err)
	}
	if a := b.request(&Describe{To("g")}).(*DescribeResponse); a.Err != nil || a.State != Stable || a.Members[0].ID != id {
		t.Fatalf("%+v", a)
	}
}

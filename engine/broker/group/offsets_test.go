package group

import (
	"bytes"
	"cmp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/group/assign"
	"cairn/engine/kafka/batch"
)

func TestWhoMayCommitOffsets(t *testing.T) {
	id, _ := someTopics{counts: map[string]int32{"a": 3}}.ID("a")
	modern := consumer{epoch: 5, has: map[assign.Partition]int32{{Topic: id}: 4}, gives: map[assign.Partition]int32{{Topic: id, Number: 1}: 3}}
	groups := map[string]func(*group){
		"empty":          func(*group) {},
		"classic":        func(g *group) { g.state, g.generation, g.member = Stable, 5, map[string]*member{"m": {id: "m"}} },
		"empty consumer": func(g *group) { g.served = &served{} },
		"consumer":       func(g *group) { g.served = &served{members: map[string]*consumer{"m": &modern}} },
		"mixed": func(g *group) {
			g.served = &served{members: map[string]*consumer{"m": {epoch: 5, classic: &classic{}}}}
		},
	}
	unknown, illegal, stale := kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.StaleMemberEpoch
	for _, c := range []struct {
		group, request       string
		plain, transactional *kerr.Error
	}{
		{"missing", "a-0@1", nil, nil},
		{"missing", "a-0@1 gen=0", kerr.GroupIDNotFound, illegal},
		{"empty", "a-0@1 m=x", nil, unknown},
		{"empty", "a-0@1 gen=0", unknown, unknown},
		{"classic", "a-0@1", unknown, nil},
		{"classic", "a-0@1 i=x", unknown, unknown},
		{"classic", "a-0@1 m=m", illegal, illegal},
		{"classic", "a-0@1 m=m gen=5", nil, nil},
		{"classic", "a-0@1 m=m gen=4", illegal, illegal},
		{"empty consumer", "a-0@1", nil, nil},
		{"empty consumer", "a-0@1 gen=0", unknown, unknown},
		{"consumer", "a-0@1", unknown, nil},
		{"consumer", "a-0@1 m=x", unknown, unknown},
		{"consumer", "a-0@1 i=x", unknown, unknown},
		{"consumer", "a-0@1 m=m gen=5 v=8", kerr.UnsupportedVersion, nil},
		{"consumer", "a-0@1 m=m gen=6", stale, illegal},
		{"consumer", "a-0@1 m=m gen=4", nil, nil},
		{"consumer", "a-0@1 m=m gen=3", stale, illegal},
		{"consumer", "a-1@1 m=m gen=3", nil, nil},
		{"consumer", "a-2@1 m=m gen=4", stale, illegal},
		{"consumer", "a-2@1 m=m gen=5", nil, nil},
		{"mixed", "a-0@1 m=m gen=5 v=8", nil, nil},
		{"mixed", "a-0@1 m=m gen=6", illegal, illegal},
	} {
		for txn, want := range map[batch.Txn]*kerr.Error{{}: c.plain, batch.InTxn(7, 0, 1): c.transactional} {
			b := newServedBench(t, map[string]int32{"a": 3})
			if prepare := groups[c.group]; prepare != nil {
				prepare(b.add("g"))
			}
			q := newWorld().commit(parseArgs(t, strings.Fields("g "+c.request)))
			q.Txn = txn
			b.Step(b.now, q)
			a := b.TakeReplies()[0].Response.(*CommitResponse)
			if got := cmp.Or(append(a.Partitions, a.Err)...); got != want {
				t.Errorf("%s group, %q in transaction %v: got %s, want %s", c.group, c.request, txn, name(got), name(want))
			}
		}
	}
}

func TestWhenAnOffsetExpires(t *testing.T) {
	const committed, never = WallMin, 1 << 50
	retention := newServedBench(t, nil).settings.Retention.Milliseconds()
	for what, c := range map[string]struct {
		group        group
		expire, want int64
	}{
		"no membership":               {group{state: Empty, since: committed + 5}, -1, committed + retention},
		"empty":                       {group{state: Empty, protocolType: "connect", since: committed + 5}, -1, committed + 5 + retention},
		"empty since an unknown time": {group{state: Empty, protocolType: "connect", since: -1}, -1, committed + retention},
		"emptied without a clock":     {group{state: Empty, protocolType: "connect"}, -1, committed + 9 + retention},
		"unsubscribed":                {group{state: Stable, protocolType: "consumer", topicsKnown: true}, -1, committed + retention},
		"rebalancing":                 {group{state: PreparingRebalance, protocolType: "consumer", topicsKnown: true}, -1, never},
		"unknown subscription":        {group{state: Stable, protocolType: "consumer"}, -1, never},
		"another protocol":            {group{state: Stable, protocolType: "connect", topicsKnown: true}, -1, never},
		"its own retention":           {group{state: Empty}, committed + 7, committed + 7},
	} {
		s := newServedBench(t, nil).Groups
		s.unknownSince = committed + 9
		s.put(&c.group, "a", 0, &offset{committed: committed, expire: c.expire})
		s.put(&c.group, "a", 1, &offset{committed: committed, expire: c.expire})
		s.pendTxn(&c.group, 7, "a", 1, &offset{})
		s.now = Time{Wall: c.want, GraceMs: 1}
		early := s.expireOffsets(&c.group)
		s.now.GraceMs = 0
		if due := s.expireOffsets(&c.group); early != 0 || (due == 1) != (c.want != never) || c.group.offsets["a"][1] == nil {
			t.Errorf("%s: %d offsets expire early, and %d on time", what, early, due)
		}
	}
}

func TestDeletionCoversOffsetsOfOpenTransactions(t *testing.T) {
	for _, q := range []Request{&Delete{To("g")}, &DeleteOffsets{To("g"), []TopicPartitions{{"a", []int32{0}}}}} {
		b := newServedBench(t, map[string]int32{"a": 1})
		b.commitOffset("g", 0, 1, "", batch.InTxn(7, 0, 1))
		b.Step(b.now, q)
		records, _, _ := b.Seal()
		if len(records) == 0 || !bytes.Equal(records[0].Key, offsetKey("g", "a", 0)) || records[0].Value != nil {
			t.Errorf("%T writes %v", q, records)
		}
	}
}

func TestOffsetsOfAnActiveGroupGoOnlyWithTheirTopic(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 1})
	b.commitOffset("g", 0, 1, "", batch.Txn{})
	b.groups["g"].state, b.groups["g"].protocolType = Stable, "connect"
	b.Step(b.now, &DeleteOffsets{Target{Group: "g", Ticket: 1}, []TopicPartitions{{"a", []int32{0}}}})
	if a := b.TakeReplies()[0].Response.(*DeleteOffsetsResponse); a.Err != kerr.NonEmptyGroup {
		t.Errorf("OffsetDelete gives %+v", a)
	}
	if b.TopicsDeleted(b.now, []string{"other"}) || !b.TopicsDeleted(b.now, []string{"a"}) {
		t.Error("only the deletion of topic a must remove an offset")
	}
}

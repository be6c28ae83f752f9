package group

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/group/assign"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"
)

// someTopics are a cluster's: how many partitions each has.
type someTopics struct {
	counts  map[string]int32
	version int64
	life    byte // of topic a, which may be deleted and made again
}

func (t someTopics) ID(name string) (id assign.Topic, ok bool) {
	_, ok = t.counts[name]
	if copy(id[:], name); name == "a" {
		id[15] = t.life
	}
	return id, ok
}

func (t someTopics) Name(id assign.Topic) string {
	name := strings.TrimRight(string(id[:15]), "\x00")
	if now, ok := t.ID(name); !ok || now != id {
		return ""
	}
	return name
}
func (t someTopics) Partitions(id assign.Topic) int32 { return t.counts[t.Name(id)] }
func (t someTopics) Names() iter.Seq[string]          { return maps.Keys(t.counts) }
func (t someTopics) Version() int64                   { return t.version }

// servedBench are groups whose log is durable at once.
type servedBench struct {
	*Groups
	t        interface{ Fatalf(string, ...any) }
	now      Time
	set      Settings
	log      []Record
	ticket   Ticket
	reported map[Ticket]Response

	restarts int
}

func newServedBench(t interface{ Fatalf(string, ...any) }, counts map[string]int32) *servedBench {
	b := &servedBench{t: t, now: Time{Mono: 1, Wall: 1_700_000_000_000}, set: DefaultSettings(), reported: map[Ticket]Response{}}
	b.set.InitialDelay = 0
	b.set.Topics = someTopics{counts, 1, 0}
	b.Groups = New(b.set, limits.Derive(1<<30).Group)
	return b
}

func (b *servedBench) change(f func(counts map[string]int32)) {
	old := b.set.Topics.(someTopics)
	counts := maps.Clone(old.counts)
	f(counts)
	b.set.Topics = someTopics{counts, old.version + 1, old.life}
	b.Configure(b.set, 1<<30)
}

func (b *servedBench) settle() {
	for {
		records, number, ok := b.Seal()
		if !ok {
			break
		}
		b.log = append(b.log, records...)
		b.Committed(number)
	}
	for _, r := range b.TakeReplies() {
		b.reported[r.To] = r.Response
	}
}

func (b *servedBench) request(q Request) Response {
	b.ticket++
	ticket := b.ticket
	SetTicket(q, ticket)
	b.Step(b.now, q)
	b.settle()
	return b.reported[ticket]
}

// pass lets time go by.
func (b *servedBench) pass(d time.Duration) {
	b.now.Mono += d
	b.now.Wall += d.Milliseconds()
	b.Tick(b.now)
	b.settle()
}

// restart replays the log, as the next coordinator does. Half of the time the log has been
// compacted.
func (b *servedBench) restart() {
	if b.restarts++; b.restarts%2 == 0 {
		last := map[string]int{}
		for i, r := range b.log {
			last[string(r.Key)] = i
		}
		var kept []Record
		for i, r := range b.log {
			if last[string(r.Key)] == i {
				kept = append(kept, r)
			}
		}
		b.log = kept
	}
	b.Groups = New(b.set, limits.Derive(1<<30).Group)
	for i, r := range b.log {
		if err := b.Replay(b.now, int64(i), -1, r.Key, r.Value); err != nil {
			b.t.Fatalf("%v", err)
		}
	}
	b.Loaded(b.now)
	b.settle()
}

// servedClient is a member as a program has it: it reads what it was told, until it is told
// otherwise.
type servedClient struct {
	id      string
	topics  []string
	pattern string
	epoch   int32
	has     map[assign.Partition]bool
	report  bool // what it has is news
	whole   bool // it tells everything
	host    string
}

// beat sends a heartbeat. lost says that the response does not arrive.
func (c *servedClient) beat(b *servedBench, lost bool) *kerr.Error {
	q := &Beat{Target: To("g"), MemberID: c.id, Epoch: c.epoch, Rebalance: -1, ClientID: "c", ClientHost: "/h" + c.host}
	if c.epoch == 0 || c.whole {
		q.Rebalance, q.Topics, q.Pattern = time.Minute, append([]string{}, c.topics...), &c.pattern
	}
	if c.epoch == 0 || c.whole || c.report {
		q.OwnedKnown = true
		q.Owned = slices.SortedFunc(maps.Keys(c.has), assign.Partition.Compare)
	}
	a := b.request(q).(*BeatResponse)
	if lost {
		c.whole = true // it tells everything after an error
		return nil
	}
	if a.Err != nil {
		if a.Err == kerr.FencedMemberEpoch || a.Err == kerr.UnknownMemberID {
			c.epoch, c.has = 0, map[assign.Partition]bool{}
		}
		return a.Err
	}
	c.epoch, c.report, c.whole = a.Epoch, false, false
	if a.Assigned {
		has := map[assign.Partition]bool{}
		for _, p := range a.Partitions {
			has[p] = true
		}
		c.report = !maps.Equal(has, c.has)
		c.has = has
	}
	return nil
}

// No two members read one partition, whatever comes and goes, and whatever answers are lost. Once
// nothing changes, everything is read, by members with even loads; and the log tells all of it.
func TestServedGroup(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		b := newServedBench(rt, map[string]int32{"a": 3, "ab": 4})
		var clients []*servedClient
		named := 0
		disjoint := func() {
			owners := map[assign.Partition]string{}
			for _, c := range clients {
				for p := range c.has {
					if other, ok := owners[p]; ok {
						rt.Fatalf("%s and %s both read partition %d of %s", other, c.id, p.Number, p.Topic[:2])
					}
					owners[p] = c.id
				}
			}
		}
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			var c *servedClient
			if len(clients) > 0 {
				c = clients[rapid.IntRange(0, len(clients)-1).Draw(rt, "who")]
			}
			switch rapid.SampledFrom([]string{"join", "beat", "beat", "beat", "beat", "lost", "leave", "topic", "recreate", "restart", "resubscribe", "narrow", "address"}).Draw(rt, "do") {
			case "join":
				if len(clients) == 5 {
					continue
				}
				named++
				c = &servedClient{id: fmt.Sprint("m", named), has: map[assign.Partition]bool{}, topics: []string{"a", "ab"}}
				if rapid.Bool().Draw(rt, "pattern") {
					c.topics, c.pattern = nil, "a.*"
				}
				clients = append(clients, c)
				c.beat(b, false)
			case "beat", "lost":
				if c != nil {
					c.beat(b, rapid.IntRange(0, 5).Draw(rt, "luck") == 0)
				}
			case "leave":
				if c != nil {
					b.request(&Beat{Target: To("g"), MemberID: c.id, Epoch: -1, Rebalance: -1})
					clients = slices.DeleteFunc(clients, func(o *servedClient) bool { return o == c })
				}
			case "topic":
				b.change(func(counts map[string]int32) { counts["a"]++; counts[fmt.Sprint("a", len(counts))] = 2 })
			case "recreate":
				topics := b.set.Topics.(someTopics)
				b.set.Topics = someTopics{topics.counts, topics.version + 1, topics.life + 1}
				b.Configure(b.set, 1<<30)
			case "restart":
				b.restart()
			case "address":
				if c != nil {
					c.host = "2"
				}
			case "narrow": // without joining anew
				if c != nil && c.epoch > 0 && c.pattern == "" {
					b.request(&Beat{Target: To("g"), MemberID: c.id, Epoch: c.epoch, Rebalance: -1, Topics: []string{"a"}, ClientID: "c", ClientHost: "/h" + c.host})
					c.whole = true
				}
			case "resubscribe":
				if c != nil {
					c.epoch, c.has, c.topics, c.pattern = 0, map[assign.Partition]bool{}, []string{"a"}, ""
				}
			}
			disjoint()
		}
		if len(clients) == 0 {
			return
		}
		for _, c := range clients { // all read the same in the end
			c.epoch, c.has, c.topics, c.pattern = 0, map[assign.Partition]bool{}, []string{"a", "ab"}, ""
		}
		for range 6 {
			for _, c := range clients {
				if err := c.beat(b, false); err != nil && err != kerr.FencedMemberEpoch {
					rt.Fatalf("%s: %v", c.id, err)
				}
				disjoint()
			}
		}
		count, least, most := 0, 1<<30, 0
		for _, c := range clients {
			count, least, most = count+len(c.has), min(least, len(c.has)), max(most, len(c.has))
		}
		topics := b.set.Topics.(someTopics).counts
		if count != int(topics["a"]+topics["ab"]) || most > least+1 {
			rt.Fatalf("%d partitions are read, from %d to %d by each", count, least, most)
		}
		before := b.request(&DescribeServed{To("g")})
		b.restart()
		if after := b.request(&DescribeServed{To("g")}); !reflect.DeepEqual(before, after) || before.(*ServedResponse).State != "Stable" {
			rt.Fatalf("the log has\n%+v\nand the memory had\n%+v", after, before)
		}
		for _, c := range clients {
			b.request(&Beat{Target: To("g"), MemberID: c.id, Epoch: -1, Rebalance: -1})
		}
		if a := b.request(&Delete{To("g")}).(*DeleteResponse); a.Err != nil || b.Bytes() != 0 || b.Len() != 0 {
			rt.Fatalf("%v, and %d bytes are left of %d groups", a.Err, b.Bytes(), b.Len())
		}
	})
}

// The offsets of a group expire a week after its last member has left, however often the
// coordinator changes.
func TestServedOffsetsExpire(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	c := &servedClient{id: "m", topics: []string{"a"}}
	c.beat(b, false)
	commit := &Commit{Target: To("g"), Version: 9, Generation: c.epoch, MemberID: "m", Retention: -1, Topics: []CommitTopic{{Topic: "a", Partitions: []CommitPartition{{Offset: 5, LeaderEpoch: -1}}}}}
	if a := b.request(commit).(*CommitResponse); a.Err != nil || a.Partitions[0] != nil {
		t.Fatalf("%+v", a)
	}
	b.pass(24 * time.Hour)
	c.beat(b, false)
	b.request(&Beat{Target: To("g"), MemberID: c.id, Epoch: -1, Rebalance: -1})
	for day := range 7 {
		b.restarts = 0 // its log is not compacted
		b.restart()
		if b.Expire(b.now); b.Len() != 1 {
			t.Fatalf("the group is gone after %d days", day)
		}
		b.pass(24 * time.Hour)
	}
	if b.Expire(b.now); b.Len() != 0 {
		t.Fatal("the group is still there after seven days")
	}
}

// What a member's expression may be: one that stands by itself, and is not huge once it is
// unfolded.
func TestPatterns(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	for text, want := range map[string]*kerr.Error{
		"a.*":     nil,
		"a|b":     nil,
		"a)|(?:b": kerr.InvalidRegularExpression,
		"(":       kerr.InvalidRegularExpression,
		strings.Repeat("orders-of-a-shop|", 1800): nil,
		strings.Repeat("x{1000}", 3000):           kerr.InvalidRegularExpression,
	} {
		q := firstBeat("m")
		q.Pattern = &text
		if a := b.request(q).(*BeatResponse); a.Err != want {
			t.Errorf("%.20s: %v, want %v", text, a.Err, want)
		}
	}
}

// A record of a classic member that knows no protocol is damaged.
func TestMemberWithoutProtocol(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	m := consumer{id: "m", classic: &classic{}}
	if err := b.Replay(b.now, 0, -1, memberKey(consumerRecord, "g", "m"), m.marshal()); err == nil {
		t.Fatal("taken")
	}
}

// A static member that leaves for a while keeps its partitions, whoever coordinates the group when
// it comes back under another id, and whichever protocol it speaks then.
func TestStaticMemberReturns(t *testing.T) {
	for _, classic := range []bool{false, true} {
		b := newServedBench(t, map[string]int32{"a": 3, "ab": 4})
		instance := "i"
		beat := func(id string, epoch int32) *BeatResponse {
			q := &Beat{Target: To("g"), MemberID: id, Epoch: epoch, InstanceID: &instance, Rebalance: -1}
			if epoch == 0 {
				q.Rebalance, q.Topics, q.OwnedKnown = time.Minute, []string{"a", "ab"}, true
			}
			return b.request(q).(*BeatResponse)
		}
		other := &servedClient{id: "other", topics: []string{"a", "ab"}}
		other.beat(b, false)
		first := beat("x1", 0)
		for range 6 {
			other.beat(b, false)
			first.Epoch = beat("x1", first.Epoch).Epoch
		}
		if a := beat("x2", 0); a.Err != kerr.UnreleasedInstanceID {
			t.Fatal(a.Err)
		}
		had := b.request(&DescribeServed{To("g")}).(*ServedResponse)
		if a := beat("x1", staticLeaveEpoch); a.Err != nil || a.Epoch != staticLeaveEpoch {
			t.Fatalf("%+v", a)
		}
		b.restart()
		b.restart()
		other.beat(b, false)
		if len(other.has) != 4 {
			t.Fatalf("the other one has %v", other.has)
		}
		if classic {
			old := &oldClient{has: map[assign.Partition]bool{}}
			q := &Join{
				Target: To("g"), Version: 9, InstanceID: &instance, ClientID: "c", Session: time.Minute, Rebalance: time.Minute,
				ProtocolType: "consumer", Protocols: []Protocol{{"cooperative-sticky", old.metadata()}}, Unique: "x2",
			}
			a := b.request(q).(*JoinResponse)
			if a.Err != nil {
				t.Fatal(a.Err)
			}
			synced := b.request(&Sync{Target: To("g"), Generation: a.Generation, MemberID: a.MemberID, InstanceID: &instance}).(*SyncResponse)
			if parts, _ := parseAssignment(synced.Assignment); synced.Err != nil || len(parts) != 3 {
				t.Fatalf("%v %v", synced.Err, parts)
			}
		} else if a := beat("x2", 0); a.Err != nil || len(a.Partitions) != 3 || a.Epoch != had.Epoch {
			t.Fatalf("%+v, and the group was at %d", a, had.Epoch)
		}
	}
}

// Members with expressions of their own cannot fill the memory with the topics that these stand
// for.
func TestPatternsTakeSpace(t *testing.T) {
	counts := map[string]int32{}
	for n := range 1000 {
		counts[fmt.Sprint("t", n)] = 1
	}
	b := newServedBench(t, counts)
	b.Configure(b.set, 1<<20)
	members := 0
	for ; members < 200; members++ {
		q := firstBeat(fmt.Sprint("m", members))
		text := fmt.Sprintf("t.*|x%d", members)
		if q.Pattern = &text; b.request(q).(*BeatResponse).Err != nil {
			break
		}
	}
	if members < 5 || members > 50 {
		t.Fatalf("%d members with a thousand topics each have room in a mebibyte", members)
	}
	for n := range members {
		b.request(&Beat{Target: To("g"), MemberID: fmt.Sprint("m", n), Epoch: -1, Rebalance: -1})
	}
	if b.request(&Delete{To("g")}); b.Bytes() != 0 {
		t.Fatalf("%d bytes are left", b.Bytes())
	}
}

// A member that is alive, but does not give up what it has to, goes when its rebalance timeout has
// passed.
func TestRebalanceTimeout(t *testing.T) {
	for _, restart := range []bool{false, true} {
		b := newServedBench(t, map[string]int32{"a": 3, "ab": 4})
		holds, waits := &servedClient{id: "holds", topics: []string{"a", "ab"}}, &servedClient{id: "waits", topics: []string{"a", "ab"}}
		holds.beat(b, false)
		waits.beat(b, false)
		holds.beat(b, false)
		if restart {
			b.restart()
		}
		for range 19 { // the timeout is a minute
			b.pass(3 * time.Second)
			if a := b.request(&Beat{Target: To("g"), MemberID: "holds", Epoch: holds.epoch, Rebalance: -1, ClientID: "c", ClientHost: "/h"}).(*BeatResponse); a.Err != nil {
				t.Fatal(a.Err)
			}
			waits.beat(b, false)
		}
		b.pass(4 * time.Second)
		if waits.beat(b, false); len(waits.has) != 7 {
			t.Fatalf("after a restart %v: the other member has %v", restart, waits.has)
		}
	}
}

// Where the log held more than there is room for, members go on; they may not read more topics.
func TestServedWithoutSpace(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	c := &servedClient{id: "m", topics: []string{"a"}}
	c.beat(b, false)
	b.Configure(b.set, -1<<20)
	for range 2 {
		if err := c.beat(b, false); err != nil {
			t.Fatal(err)
		}
		c.whole = true
	}
	for n := range 100 {
		c.topics = append(c.topics, fmt.Sprint("more", n))
	}
	if err := c.beat(b, false); err != kerr.GroupMaxSizeReached {
		t.Fatal(err)
	}
}

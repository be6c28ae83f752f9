package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

func (b *servedBench) commitOffset(group string, partition int32, offset int64, metadata string, of batch.Txn) *kerr.Error {
	a := b.request(&Commit{
		Target: To(group), Generation: -1, Retention: -1, Txn: of,
		Topics: []CommitTopic{{Topic: "a", Partitions: []CommitPartition{{Partition: partition, Offset: offset, Metadata: metadata}}}},
	}).(*CommitResponse)
	if a.Err != nil {
		return a.Err
	}
	return a.Partitions[0]
}

func TestExistingGroupsContinueWhenMemoryIsFull(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	b.commitOffset("g", 0, 1, "", batch.Txn{})
	b.Configure(b.set, -1000)
	if err := b.commitOffset("new", 0, 1, "", batch.Txn{}); err != kerr.PolicyViolation || !MemoryOf(b.Groups).Refused() {
		t.Errorf("a commit of a new group: %v", err)
	}
	q := firstBeat("m")
	q.Group, q.Topics = "new", []string{"a"}
	if a := b.request(q).(*BeatResponse); a.Err != kerr.GroupMaxSizeReached || !strings.Contains(a.Message, "cairn group delete --idle") {
		t.Errorf("a member of a new group: %+v", a)
	}
	for what, err := range map[string]*kerr.Error{
		"longer metadata":        b.commitOffset("g", 0, 2, "longer", batch.Txn{}),
		"a new partition":        b.commitOffset("g", 1, 2, "", batch.Txn{}),
		"a transactional commit": b.commitOffset("g", 0, 3, "", batch.InTxn(7, 0, 1)),
		"a new member":           (&servedClient{id: "m", topics: []string{"a"}}).beat(b, false),
	} {
		if err != nil {
			t.Errorf("%s of an existing group: %v", what, err)
		}
	}
}

// After a failover, a node may hold any multiple of its share.
func TestReplacingAnOffsetAlwaysSucceeds(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	b.commitOffset("g", 0, 1, "abc", batch.Txn{})
	b.Configure(b.set, -1<<40)
	if same, added := b.commitOffset("g", 0, 2, "xyz", batch.Txn{}), b.commitOffset("g", 1, 2, "", batch.Txn{}); same != nil || added == nil {
		t.Errorf("a replaced offset: %v; an added one: %v", same, added)
	}
}

func TestIdleGroups(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	for _, id := range []string{"idle", "g", "repeats", "in a transaction"} {
		b.commitOffset(id, 0, 1, "", batch.Txn{})
	}
	b.commitOffset("in a transaction", 0, 2, "", batch.InTxn(7, 0, 1))
	(&servedClient{id: "m", topics: []string{"a"}}).beat(b, false)
	b.now.Wall += (30 * time.Minute).Milliseconds()
	b.commitOffset("repeats", 0, 1, "", batch.Txn{}) // not written to the log
	for least, want := range map[time.Duration]string{time.Hour: "", time.Minute: "idle", 0: "idle,repeats"} {
		var names []string
		for _, l := range MemoryOf(b.Groups).List(b.now, nil, []string{IdleFilter(least)}) {
			names = append(names, l.Group)
		}
		if got := strings.Join(names, ","); got != want {
			t.Errorf("idle for %v: %q, want %q", least, got, want)
		}
	}
}

func TestOnlyGroupsWithoutOffsetsAreRemoved(t *testing.T) {
	b := newServedBench(t, map[string]int32{"a": 3})
	b.commitOffset("kept", 0, 1, "", batch.Txn{})
	(&servedClient{id: "m", topics: []string{"a"}}).beat(b, false)
	if n := MemoryOf(b.Groups).RemoveUnused(b.now); n != 0 {
		t.Errorf("%d groups with members or offsets removed", n)
	}
	b.request(&Beat{Target: To("g"), MemberID: "m", Epoch: -1, Rebalance: -1})
	if n := MemoryOf(b.Groups).RemoveUnused(b.now); n != 1 || b.groups["kept"] == nil {
		t.Errorf("%d groups removed, %d left", n, b.Len())
	}
}

// A short expression with counted repeats compiles to a large program.
func TestPatternsTakeWhatIsCounted(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	b := newServedBench(t, map[string]int32{"a": 3})
	before := heap()
	for n := range 50 {
		q, text := firstBeat(fmt.Sprint("m", n)), fmt.Sprintf("(?:abcdefghij){1000}|x%d", n)
		if q.Pattern = &text; b.request(q).(*BeatResponse).Err != nil {
			t.Fatal("refused")
		}
	}
	b.log, b.reported = nil, nil
	if taken := heap() - before; taken > b.Bytes()+1<<20 {
		t.Errorf("counted %d bytes, the heap grew by %d", b.Bytes(), taken)
	}
}

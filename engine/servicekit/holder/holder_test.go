package holder

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/hold"
)

// memoryTree applies the last operation of each write to a table.
type memoryTree struct {
	mu     sync.Mutex
	table  *hold.Table
	writes int
	err    error
}

func (m *memoryTree) Sync(context.Context) error { return nil }

func (m *memoryTree) Write(_ context.Context, ops ...jute.Op) error {
	time.Sleep(time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil {
		return m.err
	}
	m.writes++
	last := ops[len(ops)-1]
	m.table, _ = m.table.Apply(catalog.Batch{Changes: []catalog.Change{{Path: last.Path, Data: last.Data}}})
	return nil
}

func (m *memoryTree) current() *hold.Table {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.table
}

func (m *memoryTree) change(id int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err = err
	m.table, _ = m.table.Apply(catalog.Batch{Changes: []catalog.Change{
		{Path: hold.SelectorPath("up"), Czxid: id, Data: hold.Selector{Topics: []string{"t"}}.Encode()},
	}})
}

func TestPositionsAreWrittenRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree := &memoryTree{}
		tree.change(1, nil)
		holds := &Holds{tree: tree, table: tree.current}
		k := holds.Open("up")
		keep := func(offset int64) { k.Keep([]hold.Position{{Offset: offset, Records: offset}}) }
		expect := func(when string, after time.Duration, offset int64, writes int) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			tree.mu.Lock()
			defer tree.mu.Unlock()
			if got := tree.table.Unsent("t", hold.Partition{}); got != offset || tree.writes != writes {
				t.Fatalf("%s: offset %d after %d writes, want %d after %d", when, got, tree.writes, offset, writes)
			}
			tree.writes = 0
		}
		const soon = 10 * time.Millisecond
		keep(1)
		expect("a new partition", soon, 1, 1)
		for offset := range int64(100) {
			keep(offset + 2)
			time.Sleep(limits.HoldWriteInterval/20 + time.Millisecond)
		}
		expect("advancing for five intervals", limits.HoldWriteInterval, 101, 5)
		keep(101)
		expect("idle", time.Hour, 101, 0)
		keep(50)
		expect("a step back", soon, 50, 1)

		tree.change(1, catalog.ErrNoQuorum)
		keep(60)
		expect("without a quorum", time.Minute, 50, 0)
		tree.change(1, nil)
		expect("with a quorum again", 2*retryInterval, 60, 1)
		keep(70)
		k.Close()
		expect("closed", time.Hour, 70, 1)

		k = holds.Open("up")
		keep(70)
		expect("an idle restart", time.Hour, 70, 0)
		tree.change(2, nil)
		keep(80)
		k.Close()
		expect("after the hold was recreated", time.Hour, 0, 0)
	})
}

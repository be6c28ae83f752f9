package reader

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

// entry is a record. Its ID is unique among all replicas and topics, and serves as its timestamp.
type entry struct {
	id    int64
	epoch int32
}

// model is one partition, and a task that reads it.
type model struct {
	t       *testing.T
	topicID [16]byte
	entries []entry // from offset 0, including the deleted ones
	start   int64
	epoch   int32
	lastID  int64

	reader *Reader[*Cursor]
	cursor Cursor
	seen   map[int64]int
}

func newModel(t *testing.T, topicID byte) *model {
	m := &model{t: t, topicID: [16]byte{topicID}, seen: map[int64]int{}}
	m.reader = New[*Cursor](Config{Env: tasktest.NewEnv(t, &task.Type{}, nil)})
	m.reader.log, m.cursor = m, NewCursor("t", m.topicID, 0, At(0))
	return m
}

func (m *model) end() int64 { return int64(len(m.entries)) }

func (m *model) ListOffsets(_ context.Context, lookups []*kafkaclient.Lookup, _ bool) {
	for _, l := range lookups {
		switch {
		case l.Timestamp == kafkaclient.Earliest:
			l.Offset = m.start
		case l.Timestamp == kafkaclient.Latest:
			l.Offset = m.end()
		case m.start < m.end():
			l.Offset, l.Found = m.start, m.entries[m.start].id
		}
	}
}

// EpochEnds answers as KIP-279 specifies.
func (m *model) EpochEnds(_ context.Context, lookups []*kafkaclient.EpochLookup) {
	for _, l := range lookups {
		if l.Epoch > m.epoch {
			continue
		}
		for l.Found, l.End = l.Epoch, m.start; l.End < m.end() && m.entries[l.End].epoch <= l.Epoch; l.End++ {
			l.Found = m.entries[l.End].epoch
		}
	}
}

func (m *model) append(n int) {
	for range n {
		m.lastID++
		m.entries = append(m.entries, entry{m.lastID, m.epoch})
	}
}

func (m *model) elect(log []entry) { m.entries, m.epoch = slices.Clone(log), m.epoch+1 }

// restart keeps only what a task stores.
func (m *model) restart() {
	old := m.cursor
	m.cursor = NewCursor("t", m.topicID, 0, Stored(old.At.Offset, -1, old.At.Records))
	m.cursor.LoadProof(old.Proof())
}

// read repairs the position and reads up to n records. It reports whether an incident has admitted a
// gap of unknown size.
func (m *model) read(n int) (inexact bool) {
	c := &m.cursor
	c.Follow(&kafkaclient.Topic{ID: m.topicID, Leaders: []kafkaclient.Leader{{Epoch: m.epoch}}})
	for range 3 {
		for _, res := range m.reader.Repair(m.t.Context(), []*Cursor{c}) {
			inexact = inexact || strings.Contains(res.Cause, "or earlier")
		}
		c.outOfRange = c.Readable() && (c.At.Offset < m.start || c.At.Offset > m.end())
		for ; c.Readable() && n > 0 && c.At.Offset < m.end(); n-- {
			e := m.entries[c.At.Offset]
			m.seen[e.id]++
			c.At = c.At.Advance(c.At.Offset+1, e.epoch, 1)
		}
	}
	return inexact
}

// tally returns how many of the log's records were never read, and how many were read more than once.
func (m *model) tally(from int64) (skipped, repeated int64) {
	for _, e := range m.entries[from:] {
		skipped, repeated = skipped+int64(max(1-m.seen[e.id], 0)), repeated+int64(max(m.seen[e.id]-1, 0))
	}
	return skipped, repeated
}

func (m *model) incidents() map[task.Code]task.Incident { return tasktest.Incidents(m.reader.Env) }

func (m *model) wantEachOnce(what any) {
	m.t.Helper()
	m.read(math.MaxInt)
	if skipped, repeated := m.tally(m.start); skipped+repeated > 0 {
		m.t.Fatalf("%v: %d records were skipped and %d repeated; incidents: %v", what, skipped, repeated, m.incidents())
	}
}

// simulate mixes a fault with appends, reads, clean elections and restarts, under many seeds.
func simulate(t *testing.T, fault func(*model, *rand.Rand), check func(m *model, seed uint64)) {
	for seed := range uint64(1000) {
		random, m := rand.New(rand.NewPCG(seed, 0)), newModel(t, 1)
		for range 60 {
			switch random.IntN(7) {
			case 0, 1:
				m.append(random.IntN(8))
			case 2, 3:
				m.read(random.IntN(12))
			case 4:
				m.elect(m.entries)
			case 5:
				m.restart()
			default:
				fault(m, random)
			}
		}
		m.wantEachOnce(seed)
		check(m, seed)
	}
}

func trim(m *model, random *rand.Rand) { m.start += random.Int64N(m.end() - m.start + 1) }

func cut(m *model, random *rand.Rand) { m.elect(m.entries[:max(m.end()-random.Int64N(12), m.start)]) }

func TestNoIncidentWithoutAFault(t *testing.T) {
	simulate(t, func(m *model, _ *rand.Rand) { m.start = m.cursor.At.Offset }, func(m *model, seed uint64) {
		if len(m.incidents()) > 0 {
			t.Fatalf("seed %d: %v", seed, m.incidents())
		}
	})
}

func TestRetentionIsCounted(t *testing.T) {
	simulate(t, trim, func(m *model, seed uint64) {
		if skipped, _ := m.tally(0); m.incidents()[task.CodeInputDeleted].Records != skipped || len(m.incidents()) > 1 {
			t.Fatalf("seed %d: %d records were skipped; incidents: %v", seed, skipped, m.incidents())
		}
	})
}

func TestPowerCuts(t *testing.T) {
	simulate(t, cut, func(m *model, seed uint64) {
		if lost := int64(len(m.seen)) - m.end(); m.incidents()[task.CodeInputTruncated].Records != lost || lost == 0 && len(m.incidents()) > 0 {
			t.Fatalf("seed %d: the log has lost %d records that were read; incidents: %v", seed, lost, m.incidents())
		}
	})
	simulate(t, func(m *model, random *rand.Rand) { cut(m, random); trim(m, random) }, func(*model, uint64) {})
}

// Two replicas lead in turn without ever catching up with each other.
func TestUncleanElections(t *testing.T) {
	for seed := range uint64(3000) {
		random, m := rand.New(rand.NewPCG(seed, 0)), newModel(t, 1)
		m.append(10)
		other, inexact, elections := m.entries[:random.IntN(11)], false, 1+random.IntN(6)
		for range elections {
			inexact = m.read(random.IntN(20)) || inexact
			former := m.entries
			m.elect(other)
			m.append(random.IntN(10))
			m.restart()
			other = former
		}
		inexact = m.read(math.MaxInt) || inexact
		skipped, repeated := m.tally(0)
		if skipped > 0 && (!inexact || elections <= 2) || repeated > m.incidents()[task.CodeInputTruncated].Records {
			t.Fatalf("seed %d: %d records were skipped and %d repeated; incidents: %v", seed, skipped, repeated, m.incidents())
		}
	}
}

func TestPositionWithoutAnEpoch(t *testing.T) {
	for _, checkedFirst := range []bool{false, true} {
		for added := range 10 {
			m := newModel(t, 1)
			m.append(30)
			m.read(30)
			m.cursor = NewCursor("t", m.topicID, 0, Stored(30, -1, 30))
			if m.elect(m.entries); checkedFirst { // then the log may even grow past the position
				m.read(0)
				m.restart()
				added *= 3
			}
			m.elect(m.entries[:20])
			m.append(added)
			m.wantEachOnce(fmt.Sprint(checkedFirst, added))
		}
	}
}

func TestRecreatedTopicWithoutAnID(t *testing.T) {
	for seed := range uint64(1000) {
		random, m := rand.New(rand.NewPCG(seed, 0)), newModel(t, 0)
		for range 1 + random.IntN(3) {
			m.elect(m.entries)
			m.append(1 + random.IntN(10))
			m.wantEachOnce(seed)
			trim(m, random)
			m.restart()
		}
		if m.read(0); len(m.incidents()) > 0 {
			t.Fatalf("seed %d: %v", seed, m.incidents())
		}
		m.entries, m.start, m.epoch = nil, 0, random.Int32N(5)
		m.append(1 + random.IntN(40))
		if m.wantEachOnce(seed); m.incidents()[codeInputReplaced].Effect != task.Gap || len(m.incidents()) != 1 {
			t.Fatalf("seed %d: %v", seed, m.incidents())
		}
	}
}

func TestAFormerLeaderMovesNoPosition(t *testing.T) {
	m := newModel(t, 1)
	m.append(5)
	m.elect(m.entries)
	m.append(5)
	m.read(10)
	m.entries, m.epoch = m.entries[:5], 0
	if m.read(1); m.cursor.At.Offset != 10 || m.cursor.Readable() {
		t.Fatalf("the cursor is %+v", m.cursor)
	}
	m.cursor.staleSince = time.Now().Add(-staleTime) // so the cluster runs on older disks
	m.append(20)
	m.wantEachOnce("older disks")
}

func TestRestoredPosition(t *testing.T) {
	for seed := range uint64(1000) {
		random, m := rand.New(rand.NewPCG(seed, 0)), newModel(t, 1)
		m.epoch = random.Int32N(3)
		m.append(20)
		m.read(random.IntN(21))
		m.entries, m.epoch = m.entries[:random.IntN(21)], 0
		for i := range m.entries {
			m.entries[i].epoch = 0
		}
		to, repeated := m.cursor.At.restored(0, m.end())
		if unread, _ := m.tally(0); repeated != unread {
			t.Fatalf("seed %d: %d records are counted, want %d", seed, repeated, unread)
		}
		m.cursor = NewCursor("t", m.topicID, 0, to)
		m.append(random.IntN(30))
		m.wantEachOnce(seed)
	}
}

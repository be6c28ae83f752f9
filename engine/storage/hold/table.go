package hold

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/kafka/catalog"
)

// The parents of the znodes.
const (
	Root         = "/cairn/holds"
	selectorsDir = Root + "/topics"
	positionsDir = Root + "/positions"
	MarksDir     = Root + "/marks"
)

// SelectorPath returns the path of a hold's selector.
func SelectorPath(name string) string { return selectorsDir + "/" + escape(name) }

// PositionsPath returns the path of a hold's positions.
func PositionsPath(name string) string { return positionsDir + "/" + escape(name) }

// MarksPath returns the path of a node's marks.
func MarksPath(node int32) string { return MarksDir + "/" + strconv.Itoa(int(node)) }

func escape(name string) string { return strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }

// Free is the offset from which a partition without a hold is held.
const Free = math.MaxInt64

// Hold is one connector's hold. It is immutable.
type Hold struct {
	// ID is the czxid of the selector's znode.
	ID        int64
	Name      string
	Matcher   *Matcher
	Positions Positions
}

// Table is an immutable snapshot of all holds and marks. A nil Table is empty.
type Table struct {
	holds     []*Hold                    // sorted by name
	positions map[string]storedPositions // by the hold's name
	marks     map[int32][]Mark           // by node
	index     map[markKey][]Mark         // the marks of all nodes
}

type markKey struct {
	hold      int64
	partition Partition
}

// Apply returns the table after a batch of changes below Root. The error lists the znodes that
// could not be decoded; the table is valid all the same. To lose nothing, a hold with such a
// selector covers every topic, and a hold with such positions has none.
func (t *Table) Apply(b catalog.Batch) (*Table, error) {
	next := &Table{positions: map[string]storedPositions{}, marks: map[int32][]Mark{}}
	holds := map[string]Hold{}
	if t != nil && !b.Reset {
		for _, h := range t.holds {
			holds[h.Name] = *h
		}
		maps.Copy(next.positions, t.positions)
		maps.Copy(next.marks, t.marks)
		next.index = t.index
	}
	var errs []error
	for _, c := range b.Changes {
		if err := next.apply(holds, c); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.Path, err))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(holds)) {
		h := holds[name]
		h.Positions = nil
		if stored := next.positions[name]; stored.hold == h.ID {
			h.Positions = stored.positions
		}
		next.holds = append(next.holds, &h)
	}
	if len(next.holds)+len(next.positions)+len(next.marks) == 0 {
		return nil, errors.Join(errs...)
	}
	if next.index == nil {
		next.indexMarks()
	}
	return next, errors.Join(errs...)
}

func (t *Table) apply(holds map[string]Hold, c catalog.Change) error {
	slash := strings.LastIndexByte(c.Path, '/')
	name, err := url.PathUnescape(c.Path[slash+1:])
	if err != nil {
		return err
	}
	// A transaction may create a znode empty, and then set its data or delete it.
	present := c.Kind != catalog.Deleted && len(c.Data) > 0
	switch c.Path[:max(slash, 0)] {
	case selectorsDir:
		if delete(holds, name); present {
			h := Hold{ID: c.Czxid, Name: name}
			if h.Matcher, err = decodeSelector(c.Data); err != nil {
				h.Matcher = &Matcher{all: true}
			}
			holds[name] = h
		}
	case positionsDir:
		if delete(t.positions, name); present {
			t.positions[name], err = decodePositions(c.Data)
		}
	case MarksDir:
		var node int64
		if node, err = strconv.ParseInt(name, 10, 32); err != nil {
			return err
		}
		t.index = nil
		if delete(t.marks, int32(node)); present {
			t.marks[int32(node)], err = decodeMarks(c.Data)
		}
	}
	return err
}

func (t *Table) indexMarks() {
	t.index = map[markKey][]Mark{}
	for _, node := range slices.Sorted(maps.Keys(t.marks)) {
		for _, m := range t.marks[node] {
			key := markKey{m.Hold, m.Partition}
			t.index[key] = append(t.index[key], m)
		}
	}
}

// WithMarks returns the table with one node's marks replaced. It keeps the list.
func (t *Table) WithMarks(node int32, marks []Mark) *Table {
	if t == nil {
		return nil
	}
	next := *t
	next.marks = maps.Clone(t.marks)
	next.marks[node] = marks
	next.indexMarks()
	return &next
}

// Any reports whether there is a hold.
func (t *Table) Any() bool { return t != nil && len(t.holds) > 0 }

// Named returns a hold, or nil.
func (t *Table) Named(name string) *Hold {
	return t.find(func(h *Hold) bool { return h.Name == name })
}

func (t *Table) byID(id int64) *Hold { return t.find(func(h *Hold) bool { return h.ID == id }) }

func (t *Table) find(is func(*Hold) bool) *Hold {
	if t != nil {
		if i := slices.IndexFunc(t.holds, is); i >= 0 {
			return t.holds[i]
		}
	}
	return nil
}

// On yields the holds on a partition of the named topic, each with its position.
func (t *Table) On(topic string, p Partition) iter.Seq2[*Hold, Position] {
	return func(yield func(*Hold, Position) bool) {
		if t == nil {
			return
		}
		for _, h := range t.holds {
			if h.Matcher.Matches(topic) && !yield(h, h.Positions.Of(p)) {
				return
			}
		}
	}
}

// Unsent returns the lowest offset of a partition that some hold has not delivered, or Free.
func (t *Table) Unsent(topic string, p Partition) int64 {
	lowest := int64(Free)
	for _, at := range t.On(topic, p) {
		lowest = min(lowest, max(at.Offset, 0))
	}
	return lowest
}

// Floor returns the offset below which retention may delete a partition's segments, or Free. It is
// below the log start offset (start) while deleted records remain to be counted.
func (t *Table) Floor(topic string, p Partition, start int64) int64 {
	lowest := int64(Free)
	for h, at := range t.On(topic, p) {
		lowest = min(lowest, Anchor(at, t.Marks(h.ID, p), start, start).Offset)
	}
	return lowest
}

// Marks returns all nodes' marks for a hold and a partition. The caller must not modify them.
func (t *Table) Marks(hold int64, p Partition) []Mark {
	if t == nil {
		return nil
	}
	return t.index[markKey{hold, p}]
}

// MarksOf returns one node's marks, and whether that node has a znode for them.
func (t *Table) MarksOf(node int32) (marks []Mark, ok bool) {
	if t != nil {
		marks, ok = t.marks[node]
	}
	return marks, ok
}

// Deleted returns the partitions of deleted topics for which a hold has marks, with their topics'
// names.
func (t *Table) Deleted(hold int64) map[Partition]string {
	all := map[Partition]string{}
	for _, marks := range t.marks {
		for _, m := range marks {
			if m.Hold == hold && m.Deleted != "" {
				all[m.Partition] = m.Deleted
			}
		}
	}
	return all
}

// LostUnseen returns how many records the named hold has lost in partitions in which it has no
// position. Only the marks show those losses.
func (t *Table) LostUnseen(name string) (records int64) {
	h := t.Named(name)
	if h == nil {
		return 0
	}
	for key, marks := range t.index {
		if at := h.Positions.Of(key.partition); key.hold == h.ID && at.Offset == Unseen {
			records += Anchor(at, marks, 0, Free).Records
		}
	}
	return records
}

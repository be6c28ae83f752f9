package hold

import (
	"encoding/json"
	"errors"
)

// Positions and marks are stored in groups that share a topic, with a short row of numbers for each
// partition, so that thousands fit in a znode.
type group struct {
	Hold    int64      `json:"hold"`
	Topic   []byte     `json:"topic"` // the topic ID
	Deleted string     `json:"deleted,omitempty"`
	Rows    [][4]int64 `json:"rows"` // partition, offset, records, and Planned or a mark's flags
}

type document struct {
	Groups []group `json:"groups"`
}

// The flags of a mark.
const (
	flagInexact = 1 << iota
	flagUnseen
)

type storedPositions struct {
	hold      int64
	positions Positions
}

// add appends a row, and starts a group unless the last group fits.
func (d *document) add(hold int64, p Partition, deleted string, offset, records, last int64) {
	n := len(d.Groups) - 1
	if n < 0 || d.Groups[n].Hold != hold || [16]byte(d.Groups[n].Topic) != p.TopicID || d.Groups[n].Deleted != deleted {
		d.Groups, n = append(d.Groups, group{Hold: hold, Topic: p.TopicID[:], Deleted: deleted}), n+1
	}
	d.Groups[n].Rows = append(d.Groups[n].Rows, [4]int64{int64(p.Index), offset, records, last})
}

func decodeRows(data []byte, f func(g *group, p Partition, offset, records, last int64)) error {
	var d document
	if err := json.Unmarshal(data, &d); err != nil {
		return err
	}
	for _, g := range d.Groups {
		if len(g.Topic) != 16 {
			return errors.New("a topic ID does not have 16 bytes")
		}
		for _, r := range g.Rows {
			f(&g, Partition{[16]byte(g.Topic), int32(r[0])}, r[1], r[2], r[3])
		}
	}
	return nil
}

func encode(v any) []byte {
	data, _ := json.Marshal(v) // cannot fail: strings and integers
	return data
}

// Encode returns the data of the selector's znode.
func (s Selector) Encode() []byte { return encode(s) }

func decodeSelector(data []byte) (*Matcher, error) {
	var s Selector
	if err := json.Unmarshal(data, &s); err != nil {
		return nil, err
	}
	return s.Compile()
}

// Encode returns the data of the positions' znode, for the hold with the given ID.
func (all Positions) Encode(hold int64) []byte {
	var d document
	for _, p := range all {
		d.add(hold, p.Partition, "", p.Offset, p.Records, p.Planned)
	}
	return encode(d)
}

func decodePositions(data []byte) (s storedPositions, err error) {
	err = decodeRows(data, func(g *group, p Partition, offset, records, planned int64) {
		s.hold, s.positions = g.Hold, append(s.positions, Position{p, offset, records, planned})
	})
	if err != nil {
		return storedPositions{}, err
	}
	s.positions = Sorted(s.positions)
	return s, nil
}

// EncodeMarks returns the data of a node's znode of marks.
func EncodeMarks(marks []Mark) []byte {
	var d document
	for _, m := range marks {
		var flags int64
		if m.Inexact {
			flags |= flagInexact
		}
		if m.Unseen {
			flags |= flagUnseen
		}
		d.add(m.Hold, m.Partition, m.Deleted, m.Offset, m.Records, flags)
	}
	return encode(d)
}

func decodeMarks(data []byte) (marks []Mark, err error) {
	err = decodeRows(data, func(g *group, p Partition, offset, records, flags int64) {
		marks = append(marks, Mark{p, g.Hold, offset, records, flags&flagInexact != 0, flags&flagUnseen != 0, g.Deleted})
	})
	return marks, err
}

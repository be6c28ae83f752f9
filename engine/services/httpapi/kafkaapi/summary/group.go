package summary

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/format/recordfmt"
	"cairn/engine/servicekit/records"
)

// groupBytes is the memory of a group, apart from its values.
const groupBytes = 96

type source uint8

const (
	fromKey source = iota
	fromHeader
	fromField
)

// Grouping is a part of a record by which a summary is divided.
type Grouping struct {
	source source
	name   string
	field  finder
}

// ParseGrouping parses "key", "header:NAME" or "field:PATH". Other text without a colon is a path.
func ParseGrouping(text string) (Grouping, error) {
	kind, name, explicit := strings.Cut(text, ":")
	if !explicit {
		kind, name = "field", text
	}
	switch {
	case text == "key":
		return Grouping{source: fromKey, name: text}, nil
	case kind == "header" && name != "":
		return Grouping{source: fromHeader, name: name}, nil
	case kind == "field" && name != "":
		field, err := recordfmt.ParseField(name)
		return Grouping{source: fromField, name: name, field: newFinder(field)}, err
	}
	return Grouping{}, errors.New("want key, header:NAME or field:PATH")
}

// String returns the text that ParseGrouping reads.
func (g *Grouping) String() string {
	return [...]string{fromKey: "", fromHeader: "header:", fromField: "field:"}[g.source] + g.name
}

// describe returns the grouping for a sentence.
func (g *Grouping) describe() string {
	if g.source == fromKey {
		return "a key"
	}
	return fmt.Sprintf("the %s %q", [...]string{fromHeader: "header", fromField: "field"}[g.source], g.name)
}

// groups numbers the combinations of values that the groupings have. An ID is their encoding: for
// each grouping, four bytes with the value's length plus 1, or 0 for null, and the value.
type groups struct {
	account *account
	by      []Grouping
	found   []bool // for each grouping, whether any record has it
	numbers map[string]uint32
	ids     []string
	current []byte // the ID of the record that was read last
}

func newGroups(by []Grouping, a *account) groups {
	return groups{account: a, by: by, found: make([]bool, len(by)), numbers: map[string]uint32{}}
}

// read sets the current group. It returns a field that occurs twice in the document, or else nil.
func (g *groups) read(r *records.Record, d document) (ambiguous *Grouping) {
	g.current = g.current[:0]
	for i := range g.by {
		var value string
		var present bool
		switch by := &g.by[i]; by.source {
		case fromKey:
			value, present = borrow(r.PlainKey()), r.Key != nil
		case fromHeader:
			header := r.LastHeader(by.name)
			value, present = borrow(header), header != nil
		case fromField:
			var why reason
			value, why = by.field.text(d)
			if why == duplicate {
				return by
			}
			present = why == accepted
		}
		var length uint32
		if present {
			g.found[i], length = true, uint32(len(value)+1)
		}
		g.current = append(binary.BigEndian.AppendUint32(g.current, length), value...)
	}
	return nil
}

// number returns the number of the current group, which it adds if necessary.
func (g *groups) number() (uint32, error) {
	n, ok := g.numbers[string(g.current)]
	if ok {
		return n, nil
	}
	if err := g.account.charge(groupBytes + int64(len(g.current))); err != nil {
		return 0, err
	}
	id, n := string(g.current), uint32(len(g.ids))
	g.numbers[id], g.ids = n, append(g.ids, id)
	return n, nil
}

// cutValue splits the first value off an ID.
func cutValue(id string) (value string, present bool, rest string) {
	length := binary.BigEndian.Uint32([]byte(id[:4]))
	if length == 0 {
		return "", false, id[4:]
	}
	return id[4 : 3+length], true, id[3+length:]
}

// ranks returns each group's position in the order of the values' bytes. Null comes first.
func (g *groups) ranks() []uint32 {
	ranks := make([]uint32, len(g.ids))
	for rank, id := range slices.SortedFunc(slices.Values(g.ids), compareIDs) {
		ranks[g.numbers[id]] = uint32(rank)
	}
	return ranks
}

func compareIDs(a, b string) int {
	for a != "" {
		x, hasX, restA := cutValue(a)
		y, hasY, restB := cutValue(b)
		switch {
		case x != y:
			return strings.Compare(x, y)
		case hasX && !hasY:
			return 1
		case hasY && !hasX:
			return -1
		}
		a, b = restA, restB
	}
	return 0
}

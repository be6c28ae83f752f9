package summary

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
)

const (
	// rowBytes is the memory of a row and of its part of the index.
	rowBytes = 96
	// pageRows rows are allocated at a time, so that growth copies none. They fill whole pages of
	// the heap.
	pageRows = 1024
)

// table holds the rows of a summary, by interval and series. A map would take twice the memory.
type table struct {
	account *account
	pages   []*[pageRows]row
	count   uint32
	wide    []*wideRow
	// index is a hash table with linear probing. An entry is a row's position plus 1, or 0 if it is
	// free. Its length is a power of two, and at most three quarters of it are used.
	index []uint32
	seed  maphash.Seed
}

func newTable(a *account) table {
	return table{account: a, index: make([]uint32, 64), seed: maphash.MakeSeed()}
}

// add adds a value to the row of an interval and a series.
func (t *table) add(start int64, series uint32, v number, time int64) error {
	r, err := t.find(start, series)
	if err != nil || (!r.wide && r.add(v, time)) {
		return err
	}
	var before int64
	if r.wide {
		before = t.wide[r.sum.low].bytes()
	} else {
		t.wide = append(t.wide, new(r.widened()))
		r.wide, r.sum.low = true, uint64(len(t.wide)-1)
	}
	w := t.wide[r.sum.low]
	w.add(r, v, time)
	return t.account.charge(w.bytes() - before)
}

// find returns a row, which it adds if necessary.
func (t *table) find(start int64, series uint32) (*row, error) {
	entry := t.entry(start, series)
	if *entry != 0 {
		return t.at(*entry), nil
	}
	if t.count%pageRows == 0 {
		if err := t.account.charge(pageRows * rowBytes); err != nil {
			return nil, err
		}
		t.pages = append(t.pages, new([pageRows]row))
	}
	t.count++
	*entry = t.count
	r := t.at(t.count)
	*r = row{start: start, series: series, firstTime: math.MaxInt64, lastTime: math.MinInt64}
	if int(t.count) > len(t.index)/4*3 {
		t.grow()
	}
	return r, nil
}

// entry returns the index's entry for a row, or the free entry where it belongs.
func (t *table) entry(start int64, series uint32) *uint32 {
	for i := maphash.Comparable(t.seed, [2]int64{start, int64(series)}); ; i++ {
		entry := &t.index[i&uint64(len(t.index)-1)]
		if *entry == 0 {
			return entry
		}
		if r := t.at(*entry); r.start == start && r.series == series {
			return entry
		}
	}
}

func (t *table) grow() {
	t.index = make([]uint32, 2*len(t.index))
	for i := range t.count {
		r := t.at(i + 1)
		*t.entry(r.start, r.series) = i + 1
	}
}

func (t *table) at(entry uint32) *row { return &t.pages[(entry-1)/pageRows][(entry-1)%pageRows] }

// figures returns the figures of a row.
func (t *table) figures(r *row) wideRow {
	if r.wide {
		return *t.wide[r.sum.low]
	}
	return r.widened()
}

// sort turns the index into a list of the entries, by interval and then by the rank of their
// series. No value can be added afterwards.
func (t *table) sort(rank func(series uint32) uint32) {
	t.index = t.index[:t.count]
	for i := range t.index {
		t.index[i] = uint32(i + 1)
	}
	slices.SortFunc(t.index, func(a, b uint32) int {
		x, y := t.at(a), t.at(b)
		if x.start != y.start {
			return cmp.Compare(x.start, y.start)
		}
		return cmp.Compare(rank(x.series), rank(y.series))
	})
}

package files

import (
	"bytes"
	"math"
	"slices"
)

const (
	// trailMax is the number of checkpoints of a file.
	trailMax = 8
	// nearBytes is the distance from a file's position within which one checkpoint is enough.
	nearBytes = 4096
)

// checkpoint is an earlier progress of a file. Its keys are short, because each write saves it.
type checkpoint struct {
	Offset  int64  `json:"o"`
	Tail    uint64 `json:"t"`
	Records int64  `json:"r"`
	Last    uint32 `json:"l"`
}

// trail is the checkpoints of a file, the oldest first. Their distances from the newest grow about
// geometrically, so a truncation of any depth has a checkpoint not far before it.
type trail []checkpoint

// add appends a checkpoint. It never removes the first one, before which the stored records may differ
// from the file.
func (t trail) add(p progress) trail {
	if p.Offset > 0 {
		t = append(t, checkpoint{p.Offset, p.Tail, p.Records, p.Last})
	}
	if len(t) <= trailMax {
		return t
	}
	distance := func(i int) float64 { return float64(p.Offset - t[i].Offset + nearBytes) }
	spare, least := 1, math.Inf(1)
	for i := 1; i < len(t)-1; i++ {
		if ratio := distance(i-1) / distance(i+1); ratio < least {
			spare, least = i, ratio
		}
	}
	return slices.Delete(t, spare, spare+1)
}

// digest stands for the value of a stored record.
type digest struct{ sum, size uint32 }

func digestOf(value []byte) digest {
	h := hash(value)
	return digest{uint32(h ^ h>>32), uint32(len(value))}
}

// digests are the latest stored records of a log, the oldest first.
type digests []digest

// find returns the index of the record with a sum that is nearest to an expected index, or -1.
func (d digests) find(sum uint32, expected int) int {
	found, distance := -1, math.MaxInt
	for i := range d {
		if away := max(i-expected, expected-i); d[i].sum == sum && away < distance {
			found, distance = i, away
		}
	}
	return found
}

// match returns how many of the first records make up an entry, or 0. An entry has several records if
// its writer has paused in the middle.
func (d digests) match(entry []byte) int {
	for i, record := range d {
		if int(record.size) > len(entry) || digestOf(entry[:record.size]) != record {
			break
		}
		if entry = bytes.TrimLeft(entry[record.size:], "\n"); len(entry) == 0 {
			return i + 1
		}
	}
	return 0
}

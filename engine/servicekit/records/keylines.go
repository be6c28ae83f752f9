package records

import (
	"bytes"
	"slices"
)

const (
	// lineKeyBytesMax is the size of the longest key that gets a line.
	lineKeyBytesMax = 256
	// omittedKeysMax is how many keys without a line are named.
	omittedKeysMax = 100
)

// Line is the part of a series that has one key.
type Line struct {
	Key            []byte // nil for the records without a key
	Points         []Point
	IntervalMillis int64
}

// keyLines downsamples the values of the lowest keys, in the order of their bytes. A key that a lower
// one has displaced can never return, so each line is complete, and the choice does not depend on the
// order in which the records are read.
type keyLines struct {
	linesMax, pointsMax int
	// keys is ordered. The first linesMax have a downsampler.
	keys []keyLine
}

type keyLine struct {
	key    []byte
	values *downsampler
}

// compareKeys orders the null key before the empty one.
func compareKeys(a, b []byte) int {
	switch {
	case a == nil && b != nil:
		return -1
	case a != nil && b == nil:
		return 1
	}
	return bytes.Compare(a, b)
}

func (l *keyLines) add(key []byte, timestamp int64, v float64) {
	if l.linesMax == 0 || len(key) > lineKeyBytesMax {
		return
	}
	i, found := slices.BinarySearchFunc(l.keys, key, func(k keyLine, key []byte) int { return compareKeys(k.key, key) })
	if keysMax := l.linesMax + omittedKeysMax; !found && i < keysMax {
		l.keys = slices.Insert(l.keys[:min(len(l.keys), keysMax-1)], i, keyLine{key: bytes.Clone(key)})
		if len(l.keys) > l.linesMax {
			l.keys[l.linesMax].values = nil
		}
	}
	if i < l.linesMax {
		if !found {
			l.keys[i].values = newDownsampler(l.pointsMax)
		}
		l.keys[i].values.add(timestamp, v)
	}
}

// result returns the lines, and the lowest keys without one.
func (l *keyLines) result() (lines []Line, omitted [][]byte) {
	for _, k := range l.keys {
		if k.values == nil {
			omitted = append(omitted, k.key)
			continue
		}
		points, interval := k.values.result()
		lines = append(lines, Line{k.key, points, interval})
	}
	return lines, omitted
}

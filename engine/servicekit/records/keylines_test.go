package records

import (
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

func TestLinesAreCompleteAndBelongToTheLowestKeys(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, counts := keyLines{linesMax: rapid.IntRange(1, 5).Draw(t, "lines"), pointsMax: 4}, map[string]int64{}
		var keys [][]byte
		for i, n := range rapid.SliceOfN(rapid.IntRange(-2, 1000), rapid.IntRange(0, 400).Draw(t, "length"), 400).Draw(t, "keys") {
			key := map[int][]byte{-2: nil, -1: {}}[n]
			if n >= 0 {
				key = []byte(strconv.Itoa(n))
			}
			if counts[keyName(key)]++; counts[keyName(key)] == 1 {
				keys = append(keys, key)
			}
			l.add(key, int64(i), 1)
		}
		slices.SortFunc(keys, compareKeys)
		lines, omitted := l.result()
		var named [][]byte
		for _, line := range lines {
			var sum Point
			for _, p := range line.Points {
				sum = sum.plus(p)
			}
			if named = append(named, line.Key); sum.Count != counts[keyName(line.Key)] {
				t.Fatalf("key %q has %d of %d values", line.Key, sum.Count, counts[keyName(line.Key)])
			}
		}
		want := keys[:min(len(keys), l.linesMax+omittedKeysMax)]
		if len(lines) != min(len(keys), l.linesMax) || slices.CompareFunc(append(named, omitted...), want, compareKeys) != 0 {
			t.Fatalf("lines for %q and none for %q, want %q", named, omitted, want)
		}
	})
}

func keyName(key []byte) string { return strconv.FormatBool(key == nil) + string(key) }

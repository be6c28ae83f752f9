package uplink

import (
	"math"
	"slices"
	"testing"

	"cairn/engine/services/connect/task/tasktest"
)

func TestOnlyASmallLinkStoresItsSeries(t *testing.T) {
	const offset = math.MaxInt64
	r := receipt{math.MaxInt64, math.MaxInt16, math.MaxInt32, math.MaxInt32, offset, offset}
	short := receipt{r[0], r[1], r[2], r[3], r[4]}
	source := &topic{name: "t"}
	store, st := &tasktest.State{}, &state{topics: map[string]*topic{"t": source}}
	for _, step := range []struct {
		streams, series int
		receipt         receipt
	}{{seriesStreamsMax, seriesMax, r}, {3000, 0, short}} {
		before := len(source.streams)
		source.grow(step.streams, offset)
		for _, s := range source.streams[before:] {
			s.receipt, s.series = r, slices.Repeat([]series{{r, math.MaxInt32}}, seriesMax)
			st.touch(s)
		}
		if _, err := st.commit(t.Context(), store, st.totals); err != nil {
			t.Fatal(err)
		}
		loaded, err := loadState(store)
		if err != nil {
			t.Fatal(err)
		}
		for i, s := range loaded.topics["t"].streams {
			if kept := len(source.streams[i].series); len(s.series) != step.series || s.receipt != step.receipt || kept != seriesMax {
				t.Fatalf("stream %d of %d: stored %d of %d series, and the receipt %v", i, step.streams, len(s.series), kept, s.receipt)
			}
		}
	}
}

package raftlog

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

// A record is an entry (e) or a snapshot marker (m), with its index and term.
func TestReplayDiscardsOnlySupersededEntries(t *testing.T) {
	const whole, shortened = 1, 50 // the first sequence number
	for _, c := range []struct {
		first         uint64
		records, want string
	}{
		{whole, "e0/1", "corrupt"},
		{whole, "e1/1 e3/1", "corrupt"},
		{whole, "e1/1 e2/1 e3/1 e2/2", "1 to 2, snapshot {0 0}"},
		{shortened, "e5/1 e6/1 e4/2", "4 to 4, snapshot {0 0}"},
		{shortened, "e5/1 m4/1", "5 to 5, snapshot {4 1}"},
		{whole, "e1/1 e2/1 m2/1 m1/1", "1 to 2, snapshot {2 1}"},
		{whole, "e1/1 e2/1 m1/1 m1/2 e2/2", "2 to 2, snapshot {1 2}"},
		{whole, "e1/1 m2/1 e3/1", "3 to 3, snapshot {2 1}"},
		{whole, "m4/1 e6/1", "corrupt"},
		{shortened, "m4/1 e6/1", "6 to 6, snapshot {4 1}"},
		{shortened, "m3/1 m4/1 e6/1", "6 to 6, snapshot {4 1}"},
		{shortened, "e1/1 m4/1 e6/1", "corrupt"},
		{shortened, "m1/1 e2/1 m3/1 m4/1 e6/1", "corrupt"},
	} {
		var r replay
		var err error
		for i, record := range strings.Fields(c.records) {
			f := frame{kind: map[byte]kind{'e': kindEntry, 'm': kindMarker}[record[0]], seq: c.first + uint64(i)}
			fmt.Sscanf(record[1:], "%d/%d", &f.index, &f.term)
			err = cmp.Or(err, r.add(f))
		}
		got := fmt.Sprintf("%d to %d, snapshot %v", r.base+1, r.base+uint64(len(r.entries)), r.marker)
		if err != nil {
			got = "corrupt"
		}
		if got != c.want {
			t.Errorf("%s from record %d: got %s, want %s", c.records, c.first, got, c.want)
		}
	}
}

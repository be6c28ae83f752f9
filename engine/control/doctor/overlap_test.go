package doctor

import (
	"strings"
	"testing"
)

func TestCAOverlap(t *testing.T) {
	for _, test := range []struct {
		overlap *CAOverlap
		want    []string
	}{
		{nil, nil},
		{&CAOverlap{}, []string{"rotate-ca --finish"}},
		{&CAOverlap{Reissue: []string{"anna", "bert"}}, []string{"rotate-ca --finish", "2 users have no client certificate from the new CA yet (anna, bert)"}},
	} {
		var d diagnosis
		if d.overlap(test.overlap); len(d.found) != len(test.want) {
			t.Fatalf("%+v: %v", test.overlap, d.found)
		}
		for i, f := range d.found {
			if f.Grade != Note || !strings.Contains(f.Text, test.want[i]) {
				t.Errorf("%+v: %v, want a note with %q", test.overlap, f, test.want[i])
			}
		}
	}
}

package raftlog

import (
	"maps"
	"testing"
)

func FuzzPromises(f *testing.F) {
	f.Add(promisesFrame(Promises{1: 7, 1<<32 | 2: 9}).payload)
	f.Add([]byte("shorter than 16"))
	f.Fuzz(func(t *testing.T, b []byte) {
		p := decodePromises(b)
		if again := decodePromises(promisesFrame(p).payload); !maps.Equal(p, again) {
			t.Fatalf("%v has become %v", p, again)
		}
	})
}

// Releases that do not know the table replay it as an ordinary marker.
func TestPromisesChangeNothingAsAMarker(t *testing.T) {
	var r replay
	for _, f := range []frame{{kind: kindMarker, index: 4, term: 1}, {kind: kindEntry, index: 5, term: 1}} {
		if err := r.add(f); err != nil {
			t.Fatal(err)
		}
	}
	f := promisesFrame(Promises{1: 5})
	r.addMarker(SnapshotID{Index: f.index, Term: f.term})
	if r.base != 4 || len(r.entries) != 1 || r.marker.Index != 4 {
		t.Fatalf("%+v", r)
	}
}

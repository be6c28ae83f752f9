package catalog

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestPartitionFor holds values that java.lang.String.hashCode gives.
func TestPartitionFor(t *testing.T) {
	of := func(count int32) *Topic { return &Topic{Partitions: make([]*Partition, count)} }
	for _, c := range []struct {
		id    string
		hash  int64
		count int32
	}{
		{"", 0, 50},
		{"abc", 96354, 50},
		{"console-consumer-1", -1, 1},
		{"polygenelubricants", 0, 50}, // the smallest int, whose absolute value is taken for 0
		{"😀", 1772899, 50},
		{"Grüße", 69215351, 16},
	} {
		want := int32(0)
		if c.hash >= 0 {
			want = int32(c.hash % int64(c.count))
		}
		if got := of(c.count).PartitionFor(c.id); got != want {
			t.Errorf("%q of %d: %d, want %d", c.id, c.count, got, want)
		}
	}
	if of(0).PartitionFor("x") != -1 {
		t.Error("a topic without partitions has one")
	}
	for range 1000 {
		id := fmt.Sprint(rand.Uint64(), "é")
		if p := of(7).PartitionFor(id); p < 0 || p > 6 {
			t.Fatalf("%q: %d", id, p)
		}
	}
}

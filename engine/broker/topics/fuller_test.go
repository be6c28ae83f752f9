package topics

import (
	"testing"
	"time"

	"cairn/engine/kafka/catalog"
)

func TestTheWaitForAFullerReplicaEnds(t *testing.T) {
	var f fullerWaits
	for _, c := range []struct {
		seconds, epoch  int32
		returning, want bool
	}{{0, 1, true, true}, {59, 1, true, true}, {60, 1, true, false}, {61, 2, true, true}, {200, 2, false, false}, {201, 2, true, true}} {
		if f.continues(&catalog.Partition{PartitionEpoch: c.epoch}, c.returning, time.Duration(c.seconds)*time.Second) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

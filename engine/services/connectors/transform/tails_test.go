package transform

import (
	"context"
	"encoding/json"
	"testing"

	"cairn/engine/servicekit/kafkaclient"
)

func TestTailsCountLostOutputOnce(t *testing.T) {
	var stored []byte
	for _, c := range []struct {
		name          string
		id            byte
		epoch         int32
		epochEnds     []int64 // nil if the lookup fails
		written, lost int64
	}{
		{"the first commit", 1, 0, []int64{100}, 100, 0},
		{"a clean restart", 1, 1, []int64{101, 120}, 120, 0},
		{"a failed lookup", 1, 2, nil, 0, 0},
		{"a power cut, and records of others", 1, 2, []int64{101, 110, 500}, 0, 10},
		{"another restart", 1, 3, []int64{101, 110, 500, 500}, 0, 10},
		{"a recreated topic", 2, 4, make([]int64, 5), 0, 10},
	} {
		var ts tails
		if err := json.Unmarshal(stored, &ts); stored != nil && err != nil {
			t.Fatal(err)
		}
		topics := map[string]*kafkaclient.Topic{"out": {ID: [16]byte{c.id}, Leaders: []kafkaclient.Leader{{Broker: 1, Epoch: c.epoch}}}}
		epochEnds := func(_ context.Context, lookups []*kafkaclient.EpochLookup) {
			for _, l := range lookups {
				if l.Err = kafkaclient.ErrOmitted; c.epochEnds != nil {
					l.End, l.Err = c.epochEnds[l.Epoch], nil
				}
			}
		}
		if ts.verify(t.Context(), topics, epochEnds); c.written > 0 {
			ts.extend(topics, map[kafkaclient.Partition]int64{{Topic: "out"}: c.written})
			ts.verify(t.Context(), topics, epochEnds)
		}
		if stored, _ = json.Marshal(ts); ts.Lost != c.lost {
			t.Fatalf("after %s, %d offsets are lost, want %d", c.name, ts.Lost, c.lost)
		}
	}
}

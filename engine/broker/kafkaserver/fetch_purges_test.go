package kafkaserver

import (
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/wire"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A leader tells a follower of this build what it has purged. It withholds records behind a gap from
// one of an older build, unless that has copied the log from its start.
func TestFollowersBehindAPurge(t *testing.T) {
	r := newRig(t)
	r.prefill = func(log *seglog.Log) {
		for _, offset := range []int64{0, 1, 5} {
			b := batchOf(nil, "v")
			batch.Stamp(b, offset, 0)
			if _, err := log.Append(clock.System().Now(), b); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.topic("t", 1, "cleanup.policy", "compact")
	c := r.dialNode(2)
	fetch := func(offset int64, bytesMax int32, checks bool) (code int16, purges wire.FetchPurges) {
		req := fetchRequest("t", offset, 0)
		part := &req.Topics[0].Partitions[0]
		if part.CurrentLeaderEpoch, part.PartitionMaxBytes = 1, bytesMax; offset > 0 {
			part.LastFetchedEpoch = 0
		}
		if checks {
			req.UnknownTags.Set(wire.FetchPurgesTag, nil)
		}
		p := c.fetch(12, req).Topics[0].Partitions[0]
		if (p.ErrorCode == 0) != (len(p.RecordBatches) > 0) {
			t.Errorf("error %d with %d bytes", p.ErrorCode, len(p.RecordBatches))
		}
		p.UnknownTags.Each(func(_ uint32, value []byte) { purges, _ = wire.ParseFetchPurges(value) })
		return p.ErrorCode, purges
	}
	if code, purges := fetch(2, 1000, true); code != 0 || purges.End != 6 {
		t.Errorf("this build: error %d, %+v", code, purges)
	}
	for i, step := range []struct {
		offset   int64
		bytesMax int32
		code     int16
	}{{1, 1, 0}, {2, 1000, kerr.ReplicaNotAvailable.Code}, {0, 1, 0}, {2, 1000, 0}} {
		if code, _ := fetch(step.offset, step.bytesMax, false); code != step.code {
			t.Errorf("an older build, step %d: error %d", i, code)
		}
	}
}

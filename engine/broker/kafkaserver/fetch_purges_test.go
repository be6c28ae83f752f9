package kafkaserver

import (
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/wire"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
)

func TestLeaderTellsFollowersWhatItHasPurged(t *testing.T) {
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
	req := fetchRequest("t", 2, 0)
	part := &req.Topics[0].Partitions[0]
	part.CurrentLeaderEpoch = 1
	part.LastFetchedEpoch = 0
	p := r.dialNode(2).fetch(12, req).Topics[0].Partitions[0]
	var purges wire.FetchPurges
	p.UnknownTags.Each(func(_ uint32, value []byte) { purges, _ = wire.ParseFetchPurges(value) })
	if p.ErrorCode != 0 || len(p.RecordBatches) == 0 || purges.End != 6 {
		t.Errorf("error %d with %d bytes, %+v", p.ErrorCode, len(p.RecordBatches), purges)
	}
}

package uplink_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/uplink"
)

// batchShape describes the batches of a downlink's source.
type batchShape struct {
	partitions, batches, records, recordBytes int
	// live batches are written one by one, while the downlink waits.
	live bool
}

func (c batchShape) run(t *testing.T, s *scene) {
	s.typ = uplink.Downlink()
	s.center.create(s.topic, int32(c.partitions), "max.message.bytes", "8000000")
	// A topic without a leader fails its stream, which then fetches the same batches again.
	s.edge.create(s.topic, int32(c.partitions))
	client := s.center.newClient(kgo.ProducerBatchMaxBytes(8e6), kgo.ManualFlushing(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	start, total := sync.OnceValue(func() *link { return s.start(nil, nil) }), c.batches*c.records
	for i, value := range noise(total, c.recordBytes) {
		client.Produce(t.Context(), &kgo.Record{Topic: s.topic, Partition: int32(i / c.records % c.partitions), Value: []byte(value)}, nil)
		if (i+1)%c.records == 0 {
			if must(0, client.Flush(t.Context()))(t); c.live {
				start().await(sent(i + 1))
			}
		}
	}
	start().await(sent(total))
	if percent := s.proxy.bytes.Load() * 100 / int64(total*c.recordBytes); percent > 105 {
		t.Errorf("the link has carried %d %% of the records' bytes", percent)
	}
}

func TestDownlinkTransfersEachBatchOnce(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"half-a-fetch":    batchShape{1, 8, 1, 540_000, false}.run,
		"several-pieces":  batchShape{1, 3, 300, 10_000, false}.run,
		"large-in-three":  batchShape{3, 6, 250, 10_000, false}.run,
		"many-partitions": batchShape{12, 48, 35, 10_000, false}.run,
		"small":           batchShape{8, 400, 4, 10_000, false}.run,
		"live":            batchShape{2, 4, 150, 10_000, true}.run,
	})
}

// Kafka before 2.8 has no topic IDs.
func TestDownlinkFindsARecreatedTopicWithoutAnID(t *testing.T) {
	with := func(records int) func(*testing.T, *scene) {
		return func(t *testing.T, s *scene) {
			s.typ = uplink.Downlink()
			s.proxy.set(func() { s.proxy.alter = hideTopicIDs })
			s.center.create(s.topic, 1)
			s.center.produce(s.topic, numbered("old", 10)...)
			l := s.start(nil, nil)
			l.await(sent(10))
			state := l.shutDown()
			s.center.delete(s.topic)
			s.center.create(s.topic, 1)
			s.center.produce(s.topic, numbered("new", records)...)
			l = s.start(state, nil)
			l.await(sent(10 + records))
			s.edge.want(s.topic, slices.Concat(numbered("old", 10), numbered("new", records))...)
			if got := tasktest.Incidents(l.env); len(got) != 1 || got["input-replaced"].Effect != task.Gap {
				t.Errorf("the incidents are %v", got)
			}
		}
	}
	runScenes(t, map[string]func(*testing.T, *scene){"shorter": with(6), "equal": with(10), "longer": with(15)})
}

func hideTopicIDs(resp kmsg.Response) {
	if r, ok := resp.(*kmsg.MetadataResponse); ok {
		for i := range r.Topics {
			r.Topics[i].TopicID = [16]byte{}
		}
	}
}

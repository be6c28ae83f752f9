package remote

import (
	"testing"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPurgesAreAskedForAndPassedOn(t *testing.T) {
	s := newServer(t, func(_ int, req *kmsg.FetchRequest) *kmsg.FetchResponse {
		return respondWith(func(p *kmsg.FetchResponseTopicPartition) {
			req.UnknownTags.Each(func(tag uint32, _ []byte) {
				if tag == wire.FetchPurgesTag {
					p.UnknownTags.Set(tag, []byte{7: 90, 15: 3})
				}
			})
		})
	})
	responses, err := req(t, newBrokers(t, s), request(part(1, 40)))
	if err != nil || len(responses) != 1 || responses[0].Purges != (partition.Purges{Known: true, End: 90, Generation: 3}) {
		t.Errorf("%+v, %v", responses, err)
	}
}

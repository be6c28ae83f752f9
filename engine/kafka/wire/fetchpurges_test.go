package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A decoder that does not know the tag reads the rest of the response as before.
func TestFetchPurgesAreAnUnknownTag(t *testing.T) {
	want := FetchPurges{End: 1 << 40, Generation: -1}
	var e FetchEncoder
	e.Begin(13, 1, 0, 0, 1)
	e.Topic("", [16]byte{1}, 2)
	e.Partition(&FetchPartition{Partition: 4, Purges: &want, Diverging: &FetchEpochEnd{Epoch: 2, EndOffset: 3}})
	e.Partition(&FetchPartition{Partition: 5})
	e.EndTopic()
	parts, err := e.End(nil)
	if err != nil {
		t.Fatal(err)
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.SetVersion(13)
	if err := resp.ReadFrom(flatten(t, parts)[4+4+1:]); err != nil {
		t.Fatal(err)
	}
	var got FetchPurges
	all := resp.Topics[0].Partitions
	all[0].UnknownTags.Each(func(tag uint32, value []byte) {
		if _, takesShort := ParseFetchPurges(value[:15]); tag == FetchPurgesTag && !takesShort {
			got, _ = ParseFetchPurges(value)
		}
	})
	if got != want || all[0].DivergingEpoch.EndOffset != 3 || all[1].Partition != 5 || all[1].UnknownTags.Len() != 0 {
		t.Errorf("%+v in %+v", got, all)
	}
}

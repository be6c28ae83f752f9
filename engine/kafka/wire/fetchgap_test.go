package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzFetchGap(f *testing.F) {
	f.Add([]byte{7: 1, 15: 9, 19: 3})
	f.Add([]byte{7: 9, 15: 1, 19: 3})
	f.Add([]byte{15: 9})
	f.Fuzz(func(t *testing.T, value []byte) {
		want, ok := ParseFetchGap(value)
		if !ok {
			return
		}
		var e FetchEncoder
		e.Begin(13, 1, 0, 0, 1)
		e.Topic("", [16]byte{1}, 1)
		e.Partition(&FetchPartition{Purges: &FetchPurges{}, Gap: &want})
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
		var got FetchGap
		resp.Topics[0].Partitions[0].UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == FetchGapTag {
				got, _ = ParseFetchGap(value)
			}
		})
		if got != want || want.From < 0 || want.To <= want.From {
			t.Errorf("%+v arrives as %+v", want, got)
		}
	})
}

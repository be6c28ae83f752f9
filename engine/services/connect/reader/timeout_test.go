package reader

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/servicekit/kafkaclient"
)

func TestTimeoutsGiveAFetchMoreTime(t *testing.T) {
	r, cursors := New[*Cursor](Config{Metered: true}), []*Cursor{new(NewCursor("t", [16]byte{1}, 0, At(0)))}
	for i, step := range []struct {
		err      error
		response kmsg.FetchResponseTopicPartition
		want     time.Duration
	}{
		{err: kafkaclient.ErrStalled, want: 30 * time.Second},
		{err: kafkaclient.ErrNotSent, want: 30 * time.Second},
		{err: kafkaclient.ErrStalled, want: 90 * time.Second},
		{response: kmsg.FetchResponseTopicPartition{LastStableOffset: 1}, want: 90 * time.Second},
		{response: kmsg.FetchResponseTopicPartition{LastStableOffset: 1, RecordBatches: []byte{0}}, want: time.Minute},
		{want: 0},
	} {
		w := r.prepare(cursors, Request{Bytes: 1000})
		w.responses, w.err, w.took = []*kmsg.FetchResponseTopicPartition{&step.response}, step.err, time.Minute
		r.accept(w, 0)
		if got := r.prepare(cursors, Request{Bytes: 1000}).request.ExtraTime; got != step.want {
			t.Errorf("step %d: the extra time is %v, want %v", i, got, step.want)
		}
	}
}

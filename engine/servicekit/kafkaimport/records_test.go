package kafkaimport

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/kafka/kafkaread"
	"cairn/engine/storage/backup/archive"
)

// pauses records the longest time between two writes.
type pauses struct {
	last    time.Time
	longest time.Duration
}

func (p *pauses) Write(b []byte) (int, error) {
	p.last, p.longest = time.Now(), max(p.longest, time.Since(p.last))
	return len(b), nil
}

func TestTheCopyOutlastsABrokerThatHangsAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, results := &pauses{last: time.Now()}, []error{io.EOF, kafkaread.ErrTopicDeleted, nil}
		c := &copier{Import: &Import{Summary: Summary{Topics: []Topic{{}}}}, out: archive.NewWriter(out)}
		err := c.retry(t.Context(), func() (err error) {
			<-time.After(45 * time.Second)
			err, results = results[0], results[1:]
			return err
		})
		if err != nil || out.longest != keepAlive {
			t.Errorf("got %v, with a pause of %v", err, out.longest)
		}
	})
}

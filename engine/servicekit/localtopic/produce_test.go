package localtopic

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// stuckProducer has sent its records, and gets no response until it is closed.
type stuckProducer struct {
	sent   func()
	closed <-chan struct{}
}

func (p stuckProducer) ProduceSync(context.Context, ...*kgo.Record) kgo.ProduceResults {
	p.sent()
	<-p.closed
	return nil
}

func TestProduceEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	if err := Produce(ctx, stuckProducer{cancel, t.Context().Done()}, &kgo.Record{}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

package uplink

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
)

// raisesMax bounds the attempts for one record. A leader learns of a new limit a moment later.
const raisesMax = 6

// makeRoom is for a record that the target has refused for its size. The source's limit may have grown
// since the target topic was created. It reports whether the record will be sent again.
func (r *runner) makeRoom(ctx context.Context, s *stream, f *delivery.Flight) bool {
	if s.raises >= raisesMax || len(f.Data) > kafkaadmin.RaisedBatchBytes || !r.env.Config.Bool("create.topics") {
		return false
	}
	s.raises++
	raised, err := kafkaadmin.RaiseBatchLimit(ctx, anyBroker{r.target.Client}, s.topic.target)
	switch {
	case raised:
		r.env.Log.Info("raised the target topic's max.message.bytes for a large record", "topic", s.topic.target, "bytes", kafkaadmin.RaisedBatchBytes)
		r.targetFailed(s, f.Err)
	case err != nil && !isFinal(err):
		r.targetFailed(s, err)
	default:
		return false
	}
	return true
}

// isFinal reports whether the target would fail the same request again.
func isFinal(err error) bool {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return !refusal.Retriable
	}
	return kafkaclient.Is(err, kafkaclient.ErrUnsupported, kafkaclient.ErrUnreadable)
}

// anyBroker implements kmsg.Requestor.
type anyBroker struct{ client *kafkaclient.Client }

func (b anyBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return kafkaclient.Request[kmsg.Response](ctx, b.client, kafkaclient.AnyBroker, req)
}

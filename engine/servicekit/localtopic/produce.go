package localtopic

import (
	"context"

	"cairn/engine/base/backoff"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Producer is the part of *kgo.Client that Produce uses.
type Producer interface {
	ProduceSync(context.Context, ...*kgo.Record) kgo.ProduceResults
}

// Produce waits until records are acknowledged, or ctx ends. ProduceSync alone ignores the context
// once a record has been sent, and would keep a node without its peers from stopping. After an error,
// the client may go on using the records until it is closed.
func Produce(ctx context.Context, client Producer, records ...*kgo.Record) error {
	return backoff.Await(ctx, func(done func(error)) {
		go func() { done(client.ProduceSync(ctx, records...).FirstErr()) }()
	})
}

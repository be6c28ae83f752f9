package harness

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FlushAcks waits until all acknowledgements of a share consumer have an outcome, or ctx ends.
//
// A single call of Client.FlushAcks can block forever in franz-go 1.22.2. After a retriable error,
// the client queues the acknowledgements for its next fetch, but it does not fetch while it has
// buffered records. Each new call sends the queued acknowledgements.
func FlushAcks(ctx context.Context, client *kgo.Client) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		err := client.FlushAcks(attempt)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

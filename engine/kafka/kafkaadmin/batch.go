package kafkaadmin

import (
	"context"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
)

// The limits of one request of a batch. A larger item is sent alone.
const (
	// requestBytesMax is half of what the smallest node accepts.
	requestBytesMax = 128 << 10
	// TopicsPerRequest is low, because the response to a creation has every setting of each topic.
	TopicsPerRequest = 250
	// TopicsPerQuery limits a request for the settings or offsets of topics.
	TopicsPerQuery = 100
	// entriesPerRequest is a node's limit on ACL filters and quota entities.
	entriesPerRequest = 1000
	// partitionsPerRequest is a quarter of Kafka's limit, so that a slow controller meets the timeout.
	partitionsPerRequest = 2500
)

// batch is one kind of change to many items. The controller commits the items of a request together.
type batch[T any] struct {
	countMax int
	// partitions, if not nil, returns how many partitions an item creates at most.
	partitions func(T) int
	request    func([]T) kmsg.Request
	// results returns the error of each item of a request.
	results func([]T, kmsg.Response) []error
}

// send returns an error for each item, and does not retry. An item's refusal does not affect the
// others. If a whole request fails, its items and all later ones get that error.
func (b batch[T]) send(ctx context.Context, client kmsg.Requestor, items []T) []error {
	errs := make([]error, 0, len(items))
	for len(errs) < len(items) {
		some := b.next(items[len(errs):])
		results, err := b.exchange(ctx, client, some)
		errs = append(errs, results...)
		for err != nil && len(errs) < len(items) {
			errs = append(errs, err)
		}
	}
	return errs
}

// next returns the first items that fit in a request, and at least one.
func (b batch[T]) next(items []T) []T {
	bytes, partitions := 0, 0
	for n, item := range items {
		req := b.request(items[n : n+1])
		req.SetVersion(req.MaxVersion())
		bytes += len(req.AppendTo(nil))
		if b.partitions != nil {
			partitions += b.partitions(item)
		}
		if n == b.countMax || bytes > requestBytesMax || partitions > partitionsPerRequest {
			return items[:max(n, 1)]
		}
	}
	return items
}

func (b batch[T]) exchange(ctx context.Context, client kmsg.Requestor, items []T) ([]error, error) {
	resp, err := client.Request(ctx, b.request(items))
	if err != nil {
		return nil, err
	}
	results := b.results(items, resp)
	if len(results) != len(items) {
		return nil, errResultCount(len(results), len(items))
	}
	return results, nil
}

func errResultCount(got, want int) error {
	message := fmt.Sprintf("the broker returned %d results instead of %d", got, want)
	return &api.Problem{Status: http.StatusBadGateway, Code: "bad_broker_response", Message: message}
}

// byName returns the errors of a response whose order may differ from the request's. It leaves out the
// items that have no result.
func byName[T, R any](items []T, nameOf func(T) string, results []R, read func(R) (string, error)) (errs []error) {
	named := make(map[string]error, len(results))
	for _, r := range results {
		name, err := read(r)
		named[name] = err
	}
	for _, item := range items {
		if err, found := named[nameOf(item)]; found {
			errs = append(errs, err)
		}
	}
	return errs
}

package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/retry"
	"cairn/engine/servicekit/route"
)

const (
	// adminBodyBytesMax keeps the Kafka request that a body becomes below the smallest size limit of a
	// node (limits.Kafka.ControlFrameBytesMax).
	adminBodyBytesMax = 128 << 10
	// adminTimeoutMillis is how long a broker may work on a change. It is below the route's timeout, so
	// that the broker's own error arrives first.
	adminTimeoutMillis = 12_000
	// optionalTime is how long a response waits for figures that it can do without, such as the sizes
	// of replicas on a node that has just failed.
	optionalTime = 3 * time.Second
)

// handle registers a route whose handler gets a Kafka client that runs as the caller.
func handle[In, Out any](t *route.Table, r route.Route, handler func(context.Context, *kgo.Client, *In) (Out, error)) {
	r.Access = route.Kafka
	if r.BodyBytesMax == 0 {
		r.BodyBytesMax = adminBodyBytesMax
	}
	route.Handle(t, r, func(ctx context.Context, in *In) (out Out, err error) {
		client, err := route.KafkaClient(ctx)
		if err != nil {
			return out, err
		}
		if c, ok := any(in).(coordinated); ok {
			awaitCoordinator(ctx, client, c)
		}
		if !idempotent(r) {
			return handler(ctx, client, in)
		}
		err = retry.Do(ctx, func() error {
			out, err = handler(ctx, client, in)
			return err
		})
		return out, err
	})
}

// idempotent reports whether a route's handler may run again after an election has made it fail. The
// handlers that create, grow and delete topics retry by themselves. Reads of records have their own
// deadlines.
func idempotent(r route.Route) bool {
	switch r.Method {
	case http.MethodGet:
		return r.Timeout == 0
	case http.MethodPut, http.MethodPatch:
		return true
	}
	return slices.Contains([]string{"createACLs", "deleteACL", "deleteQuota", "trimTopic", "previewLoss", "acknowledgeGroup"}, r.ID)
}

// failed adds to an error what was attempted. It returns nil for nil.
func failed(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}

// failure is like failed, for an error code and its optional message.
func failure(code int16, message *string, format string, args ...any) error {
	return failed(kafkaadmin.ResponseError(code, message), format, args...)
}

// outcomeOf returns the outcome of a change of one topic. The format says what was attempted.
func outcomeOf(outcomes []retry.Outcome, err error, format string, args ...any) (retry.Outcome, error) {
	if err != nil {
		return retry.Outcome{}, failed(err, format, args...)
	}
	o := outcomes[0]
	if code, ok := errors.AsType[*kerr.Error](o.Err); ok {
		return o, failure(code.Code, &o.Message, format, args...)
	}
	return o, nil
}

// gather sends a request to all brokers that it concerns. It returns the responses, and the error of
// the first broker that did not respond.
func gather[R kmsg.Response](ctx context.Context, client *kgo.Client, req kmsg.Request) (responses []R, err error) {
	for _, shard := range client.RequestSharded(ctx, req) {
		if resp, ok := shard.Resp.(R); ok && shard.Err == nil {
			responses = append(responses, resp)
		} else if err == nil {
			err = shard.Err
		}
	}
	return responses, err
}

// known returns a pointer to an offset or a count, or nil if it is unknown.
func known(n int64) *route.Int64 {
	if n < 0 {
		return nil
	}
	return new(route.Int64(n))
}

// optional returns a pointer to the map's value, or nil if it has none.
func optional[K comparable](m map[K]int64, key K) *route.Int64 {
	if v, ok := m[key]; ok {
		return new(route.Int64(v))
	}
	return nil
}

// orEmpty returns a slice that is encoded as [], not as null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// containsFold reports whether a name contains a filter, in any case.
func containsFold(name, filter string) bool {
	return strings.Contains(strings.ToLower(name), strings.ToLower(filter))
}

// wordOf returns the name of a Kafka enum value as the API spells it, such as describe_configs.
func wordOf(v fmt.Stringer) string { return strings.ToLower(v.String()) }

func valueOf[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// unlessEmpty returns a pointer to s, or nil if s is empty.
func unlessEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/kafkaserver"
	"cairn/engine/control/brokerconn"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/kafkaread"
	kafkaretry "cairn/engine/kafka/retry"
	"cairn/engine/storage/backup/archive"
)

const (
	// requestTimeout is the timeout that requests carry, and responseTimeout is how long a response
	// may take.
	requestTimeout  = 20 * time.Second
	responseTimeout = 30 * time.Second
	// retryTime is how long a step is retried. It is enough for a leader election, and for the
	// members of a consumer group to expire with the default session timeout.
	retryTime = time.Minute
	// partitionsPerRequest and nameBytesPerRequest keep a request below the size that the smallest
	// node accepts.
	partitionsPerRequest = 250
	nameBytesPerRequest  = 64 << 10
)

// retry calls attempt until it returns something other than a temporary error, for up to retryTime.
var retry = kafkaretry.For(retryTime)

// temporary returns an error that may go away, such as a lost connection.
func temporary(format string, args ...any) error { return kafkaretry.Mark(fmt.Errorf(format, args...)) }

// codeError converts a Kafka error code and its optional message into an error, or nil.
func codeError(code int16, message *string) error {
	kind := kerr.TypedErrorForCode(code)
	if kind == nil {
		return nil
	}
	err := error(kind)
	if message != nil && *message != "" {
		err = fmt.Errorf("%s (%w)", *message, kind)
	}
	if kind == kerr.ConcurrentTransactions {
		return kafkaretry.Mark(err)
	}
	return err
}

// brokers is a Kafka client that takes its metadata from this node's catalog. It is not safe for
// concurrent use.
type brokers struct {
	*Kafka
	client   brokerconn.Client
	response []byte // a reused buffer
}

func newBrokers(k *Kafka) *brokers {
	return &brokers{Kafka: k, client: brokerconn.Client{
		Dial: k.connect, ClientID: kafkaserver.BackupClientID, Timeout: responseTimeout, ResponseBytesMax: archive.FrameBytesMax,
		NoResponse: func(broker int32, err error) error {
			return temporary("node %d does not respond (%w); check that it is running and has the same release of cairn as this node", broker, err)
		},
	}}
}

// close closes all connections, which ends any pause that they hold. The next call reconnects.
func (b *brokers) close() { b.client.Close() }

// call sends a request, which must have a flexible version, and decodes the response into resp. Byte
// slices in resp are valid until the next call.
func (b *brokers) call(ctx context.Context, broker int32, req kmsg.Request, resp kmsg.Response) error {
	return b.client.Call(ctx, broker, req, resp, &b.response)
}

func (b *brokers) requestor(broker int32) kmsg.Requestor { return b.client.Broker(broker, &b.response) }

func (k *Kafka) connect(_ context.Context, broker int32) (net.Conn, error) {
	switch {
	case broker == k.NodeID:
		c, far := net.Pipe()
		go k.Serve(far) // returns when either end is closed
		return c, nil
	case k.Dial == nil:
		return nil, errors.New("this node is standalone")
	}
	return k.Dial(uint64(broker))
}

// instruct sends one of kafkaserver's backup instructions to a broker. It returns the number of
// transactions that the broker lists, which are those in the given states.
func (b *brokers) instruct(ctx context.Context, broker int32, instruction string, states ...string) (int, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters = append([]string{instruction}, states...)
	var resp kmsg.ListTransactionsResponse
	if err := b.call(ctx, broker, req, &resp); err != nil {
		return 0, err
	}
	if len(resp.UnknownStateFilters) > 0 {
		return 0, fmt.Errorf("node %d does not know the instruction %s", broker, instruction)
	}
	if err := codeError(resp.ErrorCode, nil); err != nil {
		return 0, fmt.Errorf("node %d is not ready: %w", broker, err)
	}
	return len(resp.TransactionStates), nil
}

// instructAll sends an instruction to every broker in a snapshot of the metadata.
func (b *brokers) instructAll(ctx context.Context, s *catalog.Snapshot, instruction string) error {
	for broker := range s.Brokers() {
		if _, err := b.instruct(ctx, broker.ID, instruction); err != nil {
			return err
		}
	}
	return nil
}

// sync returns cluster metadata that includes every change committed before the call.
func (b *brokers) sync(ctx context.Context) (*catalog.Snapshot, error) {
	err := retry(ctx, func() error {
		_, err := b.instruct(ctx, b.NodeID, kafkaserver.BackupSync)
		return err
	})
	return b.Catalog(), err
}

// syncAll returns once every broker has applied the metadata changes committed before the call.
func (b *brokers) syncAll(ctx context.Context) error {
	return retry(ctx, func() error { return b.instructAll(ctx, b.Catalog(), kafkaserver.BackupSync) })
}

// leader returns the broker that leads a partition of a topic, which may be nil.
func leader(s *catalog.Snapshot, t *catalog.Topic, partition int32) (int32, error) {
	if t == nil || t.Deleting {
		return 0, kafkaread.ErrTopicDeleted
	}
	if id := s.LeaderOf(t.Partition(partition)); id != catalog.NoLeader {
		return id, nil
	}
	return 0, temporary("partition %s-%d has no leader; `cairn doctor` shows the cause", t.Name, partition)
}

// eachLeader groups items by the broker that leads their partition. It calls send for each broker,
// with up to partitionsPerRequest items at a time.
func eachLeader[T any](items []T, leaderOf func(T) (int32, error), send func(broker int32, items []T) error) error {
	byLeader := map[int32][]T{}
	for _, item := range items {
		broker, err := leaderOf(item)
		if err != nil {
			return err
		}
		byLeader[broker] = append(byLeader[broker], item)
	}
	for _, broker := range slices.Sorted(maps.Keys(byLeader)) {
		for some := range slices.Chunk(byLeader[broker], partitionsPerRequest) {
			if err := send(broker, some); err != nil {
				return err
			}
		}
	}
	return nil
}

package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/feature"
	"cairn/engine/internal/storage/archive"
)

const (
	// requestTimeout is the timeout that requests carry, and responseTimeout is how long a response
	// may take.
	requestTimeout  = 20 * time.Second
	responseTimeout = 30 * time.Second
	// retryTime is how long a step is retried. It is enough for a leader election, and for the
	// members of a consumer group to expire with the default session timeout.
	retryTime = time.Minute
	// backoffMin and backoffMax bound the delay between attempts.
	backoffMin = 2 * time.Millisecond
	backoffMax = 500 * time.Millisecond
	// partitionsPerRequest and nameBytesPerRequest keep a request below the size that the smallest
	// node accepts.
	partitionsPerRequest = 250
	nameBytesPerRequest  = 64 << 10
)

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID(kafkaserver.BackupClientID))

// temporaryError is an error that may go away, such as a lost connection.
type temporaryError struct{ error }

// Unwrap returns the cause.
func (e temporaryError) Unwrap() error { return e.error }

func temporary(format string, args ...any) error { return temporaryError{fmt.Errorf(format, args...)} }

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
	if kind.Retriable || kind == kerr.ConcurrentTransactions || kind == kerr.BrokerNotAvailable {
		return temporaryError{err}
	}
	return err
}

// retry calls attempt until it returns something other than a temporary error, for up to retryTime.
func retry(ctx context.Context, attempt func() error) error {
	deadline := time.Now().Add(retryTime)
	for backoff := backoffMin; ; backoff = min(2*backoff, backoffMax) {
		err := attempt()
		if !errors.As(err, new(temporaryError)) && !errors.As(err, new(ownstate.TemporaryError)) || time.Now().After(deadline) {
			return err
		}
		select {
		case <-time.After(backoff):
		case <-ctx.Done():
			return fmt.Errorf("%w; the last error was: %w", context.Cause(ctx), err)
		}
	}
}

// brokers is a minimal Kafka client with one connection to each broker, and one request in flight.
// It takes its metadata from this node's catalog. It is not safe for concurrent use.
type brokers struct {
	*Kafka
	conns             map[int32]net.Conn
	request, response []byte // reused buffers
}

func newBrokers(k *Kafka) *brokers { return &brokers{Kafka: k, conns: map[int32]net.Conn{}} }

// close closes all connections, which ends any pause that they hold. The next call reconnects.
func (b *brokers) close() {
	for _, c := range b.conns {
		_ = c.Close() // no request is in flight
	}
	clear(b.conns)
}

// call sends a request, which must have a flexible version, and decodes the response into resp. Byte
// slices in resp are valid until the next call.
func (b *brokers) call(ctx context.Context, broker int32, req kmsg.Request, resp kmsg.Response) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	c, err := b.connect(broker)
	if err == nil {
		stop := context.AfterFunc(ctx, func() { _ = c.Close() })
		err = b.exchange(c, req, resp)
		stop()
	}
	if err == nil {
		return nil
	}
	if c != nil {
		_ = c.Close() // the connection has already failed
		delete(b.conns, broker)
	}
	return temporary("node %d does not respond (%w); check that it is running and has the same release of cairn as this node", broker, err)
}

func (b *brokers) connect(broker int32) (c net.Conn, err error) {
	switch c = b.conns[broker]; {
	case c != nil:
		return c, nil
	case broker == b.NodeID:
		var far net.Conn
		c, far = net.Pipe()
		go b.Serve(far) // returns when either end is closed
	case b.Dial == nil:
		return nil, errors.New("this node is standalone")
	default:
		if c, err = b.Dial(uint64(broker)); err != nil {
			return nil, err
		}
	}
	b.conns[broker] = c
	return c, nil
}

func (b *brokers) exchange(c net.Conn, req kmsg.Request, resp kmsg.Response) error {
	const headerBytes = 5 // the correlation id, and an empty list of tagged fields
	if err := c.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		return err
	}
	b.request = formatter.AppendRequest(b.request[:0], req, 0)
	if _, err := c.Write(b.request); err != nil {
		return err
	}
	var prefix [4]byte
	if _, err := io.ReadFull(c, prefix[:]); err != nil {
		return err
	}
	length := binary.BigEndian.Uint32(prefix[:])
	if length < headerBytes || length > archive.FrameBytesMax {
		return fmt.Errorf("invalid response length %d", length)
	}
	b.response = slices.Grow(b.response[:0], int(length))[:length]
	if _, err := io.ReadFull(c, b.response); err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	return resp.ReadFrom(b.response[headerBytes:])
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
		return 0, errOlderRelease(broker)
	}
	if err := codeError(resp.ErrorCode, nil); err != nil {
		return 0, fmt.Errorf("node %d is not ready: %w", broker, err)
	}
	return len(resp.TransactionStates), nil
}

func errOlderRelease(node int32) error {
	return fmt.Errorf("node %d runs an older release of cairn, which supports neither full backups nor full restores: upgrade that node", node)
}

// instructAll sends an instruction to every broker in a snapshot of the metadata. It sends none that
// starts a backup or a restore if some broker is known not to support them.
func (b *brokers) instructAll(ctx context.Context, s *catalog.Snapshot, instruction string) error {
	older, isOlder := errors.AsType[*feature.Error](s.Support(nil).Require(feature.FullBackup, feature.OnlineNodes))
	if isOlder && instruction != kafkaserver.BackupResumeCommits {
		return errOlderRelease(older.Node)
	}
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
		return 0, errTopicDeleted
	}
	if id := s.LeaderOf(t.Partition(partition)); id != catalog.NoLeader {
		return id, nil
	}
	return 0, temporary("partition %s-%d has no leader; `cairn doctor` shows the cause", t.Name, partition)
}

var errTopicDeleted = errors.New("the topic was deleted")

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

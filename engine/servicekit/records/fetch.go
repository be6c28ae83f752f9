package records

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/control/brokerconn"
	"cairn/engine/kafka/kafkaread"
)

// fetchTimeout is how long a broker may take to respond, apart from throttling.
const fetchTimeout = 10 * time.Second

// fetchSlackBytes is added to the estimated size of a range.
const fetchSlackBytes = 1 << 10

// fetch fetches the first batches of a range into a buffer.
//
// It uses the client's dialer, and so its principal, but not its connections. franz-go allocates a
// buffer for each response, so a search would fill the heap with as much garbage as the collector
// allows, which alone is the 16 MB that a search may add.
func (t *Topic) fetch(ctx context.Context, r Range, bytesMax int32, buffer *[]byte) (kafkaread.Chunk, error) {
	t.buffer = buffer
	defer func() { t.buffer = nil }()
	if t.bytesPerOffset > 0 && r.End-r.Start < int64(bytesMax) { // a broker would read past the range's end
		bytesMax = int32(min((r.End-r.Start)*t.bytesPerOffset+fetchSlackBytes, int64(bytesMax)))
	}
	chunk, err := t.log.Fetch(ctx, r.Partition, r.Start, r.End, bytesMax, t.Committed)
	if err != nil {
		return chunk, fmt.Errorf("read %s-%d at offset %d: %w", t.Name, r.Partition, r.Start, err)
	}
	if chunk.LogStartOffset > r.Start && t.deleted.empty() {
		t.deleted = Range{r.Partition, r.Start, min(chunk.LogStartOffset, r.End)}
	}
	t.bytesPerOffset = int64(len(chunk.RecordBatches))/(chunk.Next-r.Start) + 1
	return chunk, nil
}

// fetchClient returns the client for fetches. Its connections stay open until t.client is closed.
func (t *Topic) fetchClient() brokerconn.Client {
	id, _ := t.client.OptValue(kgo.ClientID).(string)
	bytesMax, _ := t.client.OptValue(kgo.BrokerMaxReadBytes).(int32)
	return brokerconn.Client{Dial: t.dial, ClientID: id, Timeout: fetchTimeout, ResponseBytesMax: int(bytesMax), NoResponse: noResponse}
}

func (t *Topic) dial(ctx context.Context, broker int32) (net.Conn, error) {
	dial, ok := t.client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	if !ok || t.client.Context().Err() != nil {
		return nil, kgo.ErrClientClosed
	}
	brokers := t.log.Described.Brokers
	i := slices.IndexFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == broker })
	if i < 0 {
		return nil, kerr.BrokerNotAvailable
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(brokers[i].Host, strconv.Itoa(int(brokers[i].Port))))
	if err != nil {
		return nil, err
	}
	return fetchConn{conn, context.AfterFunc(t.client.Context(), func() { _ = conn.Close() })}, nil
}

type fetchConn struct {
	net.Conn
	forget func() bool // stops waiting for the client to close
}

func (c fetchConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

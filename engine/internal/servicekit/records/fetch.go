package records

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// fetchVersion is the first version of Fetch that names topics by ID. Every node supports it.
	fetchVersion = 13
	// fetchTimeout is how long a broker may take to respond, apart from throttling.
	fetchTimeout = 10 * time.Second
)

// topicFetcher fetches a topic's batches into one buffer.
//
// It uses the client's dialer, and so its principal, but not its connections. franz-go allocates a
// buffer for each response, so a search would fill the heap with as much garbage as the collector
// allows, which alone is the 16 MB that a search may add.
type topicFetcher struct {
	*Topic
	frame *[]byte
}

// fetchConn is a connection for fetches from one broker.
type fetchConn struct {
	net.Conn
	throttle time.Duration // that the last response announced
	forget   func() bool   // stops waiting for the client to close
}

// fetch returns stored batches from an offset on, which must be below an end offset that a leader has
// reported. They are valid until the next call. If the records at that offset have been deleted, the
// result has no batches, and a LogStartOffset above the offset.
func (f topicFetcher) fetch(ctx context.Context, partition int32, offset int64, bytesMax int32) (p *kmsg.FetchResponseTopicPartition, err error) {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.IsolationLevel = fetchVersion, bytesMax, f.isolation()
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, bytesMax
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: f.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	err = f.retry(ctx, func() error {
		leader := f.leaders[partition]
		if leader < 0 {
			return kerr.LeaderNotAvailable
		}
		resp, err := f.send(ctx, leader, req)
		if err != nil {
			return unanswered(ctx, leader, err)
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
				return err
			}
			return kerr.ThrottlingQuotaExceeded // Kafka's throttled response is empty
		}
		p = &resp.Topics[0].Partitions[0]
		if p.ErrorCode == kerr.OffsetOutOfRange.Code && p.LogStartOffset > offset {
			return nil
		}
		visible := p.HighWatermark
		if f.Committed {
			visible = p.LastStableOffset
		}
		if p.ErrorCode == 0 && offset >= visible {
			return kerr.OffsetNotAvailable // a new leader's high watermark has not caught up yet
		}
		return kerr.ErrorForCode(p.ErrorCode)
	})
	if err != nil {
		return nil, fmt.Errorf("read %s-%d at offset %d: %w", f.Name, partition, offset, err)
	}
	return p, nil
}

// send sends a request to a broker. After an error, the next call opens a new connection.
func (f topicFetcher) send(ctx context.Context, broker int32, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	c, err := f.connect(ctx, broker)
	if err != nil {
		return nil, err
	}
	abort := func() { _ = c.Close() } // the request has failed already
	defer context.AfterFunc(ctx, abort)()
	resp := &kmsg.FetchResponse{Version: req.Version}
	id, _ := f.client.OptValue(kgo.ClientID).(string)
	if err = c.SetDeadline(time.Now().Add(fetchTimeout + c.throttle)); err == nil {
		_, err = c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(id)).AppendRequest(nil, req, 0))
	}
	if err == nil {
		err = f.receive(c, resp)
	}
	if err != nil {
		abort()
		c.forget()
		delete(f.conns, broker)
		return nil, err
	}
	c.throttle = time.Duration(resp.ThrottleMillis) * time.Millisecond
	return resp, nil
}

// connect returns the connection to a broker, which stays open until the client is closed.
func (f topicFetcher) connect(ctx context.Context, broker int32) (*fetchConn, error) {
	if c := f.conns[broker]; c != nil {
		return c, nil
	}
	dial, ok := f.client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	if !ok || f.client.Context().Err() != nil {
		return nil, kgo.ErrClientClosed
	}
	conn, err := dial(ctx, "tcp", f.addresses[broker])
	if err != nil {
		return nil, err
	}
	f.conns[broker] = &fetchConn{Conn: conn, forget: context.AfterFunc(f.client.Context(), func() { _ = conn.Close() })}
	return f.conns[broker], nil
}

// receive reads a response, which refers to the buffer.
func (f topicFetcher) receive(r io.Reader, resp *kmsg.FetchResponse) error {
	var head [9]byte // the size, the correlation ID, and the number of tagged fields
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(head[:])) - 5
	if sizeMax, _ := f.client.OptValue(kgo.BrokerMaxReadBytes).(int32); size < 0 || size > int64(sizeMax) || [5]byte(head[4:]) != [5]byte{} {
		return errors.New("the response has an invalid header")
	}
	if int64(cap(*f.frame)) < size {
		*f.frame = make([]byte, size+size/8)
	}
	body := (*f.frame)[:size]
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return resp.ReadFrom(body)
}

//go:build ageing

package ageing

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	responseTimeout = 30 * time.Second
	retryPause      = 50 * time.Millisecond
)

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("ageing"))

// client sends raw requests for many short-lived clients, far faster than a library would create
// them. It belongs to one goroutine.
type client struct {
	seeds   []string
	conns   map[string]*conn
	leaders map[string][]string // addresses, by topic and partition
}

type conn struct {
	net.Conn
	reader *bufio.Reader
}

func newClient(seeds []string) *client {
	return &client{seeds: seeds, conns: map[string]*conn{}, leaders: map[string][]string{}}
}

func (c *client) close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

// exchange pipelines requests on the connection to a node.
func (c *client) exchange(address string, requests ...kmsg.Request) (responses []kmsg.Response, err error) {
	if c.conns[address] == nil {
		nc, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			return nil, err
		}
		c.conns[address] = &conn{nc, bufio.NewReader(nc)}
	}
	if responses, err = c.conns[address].exchange(requests); err != nil {
		_ = c.conns[address].Close()
		delete(c.conns, address)
	}
	return responses, err
}

func (c *conn) exchange(requests []kmsg.Request) (responses []kmsg.Response, err error) {
	var out []byte
	for i, q := range requests {
		out = append(out, formatter.AppendRequest(nil, q, int32(i))...)
	}
	_ = c.SetDeadline(time.Now().Add(responseTimeout))
	if _, err := c.Write(out); err != nil {
		return nil, err
	}
	for _, q := range requests {
		var header [8]byte // length and correlation id
		if _, err := io.ReadFull(c.reader, header[:]); err != nil {
			return nil, err
		}
		body := make([]byte, binary.BigEndian.Uint32(header[:])-4)
		if _, err := io.ReadFull(c.reader, body); err != nil {
			return nil, err
		}
		response := q.ResponseKind()
		if response.IsFlexible() {
			body = body[1:] // no tagged fields
		}
		if err := response.ReadFrom(body); err != nil {
			return nil, err
		}
		responses = append(responses, response)
	}
	return responses, nil
}

// leader returns the address of a partition's leader. The partition is a hash, taken modulo the
// number of partitions.
func (c *client) leader(topic string, partition int32) (string, error) {
	if c.leaders[topic] == nil {
		q := &kmsg.MetadataRequest{Version: 7, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
		responses, err := c.exchange(c.seeds[rand.IntN(len(c.seeds))], q)
		if err != nil {
			return "", err
		}
		metadata, addresses := responses[0].(*kmsg.MetadataResponse), map[int32]string{}
		for _, b := range metadata.Brokers {
			addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
		leaders := make([]string, len(metadata.Topics[0].Partitions))
		for _, p := range metadata.Topics[0].Partitions {
			leaders[p.Partition] = addresses[p.Leader]
		}
		c.leaders[topic] = leaders
	}
	leaders := c.leaders[topic]
	if len(leaders) == 0 || leaders[int(partition)%len(leaders)] == "" {
		return "", kerr.LeaderNotAvailable
	}
	return leaders[int(partition)%len(leaders)], nil
}

// coordinatorHash selects the partition of an ASCII group or transactional id, as Kafka does.
func coordinatorHash(id string) (hash int32) {
	for _, b := range []byte(id) {
		hash = 31*hash + int32(b)
	}
	return max(hash, -hash, 0)
}

// send sends requests to a partition's leader, and retries each until it has succeeded. It returns
// the responses in order, or the first error that a client would not retry.
func (c *client) send(ctx context.Context, topic string, partition int32, requests ...kmsg.Request) ([]kmsg.Response, error) {
	results := make([]kmsg.Response, len(requests))
	for {
		var pending []kmsg.Request
		var places []int
		for i, q := range requests {
			if results[i] == nil {
				pending, places = append(pending, q), append(places, i)
			}
		}
		address, err := c.leader(topic, partition)
		var responses []kmsg.Response
		if err == nil {
			responses, err = c.exchange(address, pending...)
		}
		for i, response := range responses {
			switch refusal := kerr.TypedErrorForCode(errorCode(response)); {
			case refusal == nil:
				results[places[i]] = response
			case refusal.Retriable || refusal == kerr.ConcurrentTransactions:
				err = refusal
			default:
				return nil, fmt.Errorf("%s: %w", kmsg.NameForKey(response.Key()), refusal)
			}
		}
		if err == nil {
			return results, nil
		}
		if !errors.Is(err, kerr.CoordinatorLoadInProgress) && !errors.Is(err, kerr.ConcurrentTransactions) {
			delete(c.leaders, topic)
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil, fmt.Errorf("%w while retrying after: %v", context.Cause(ctx), err)
		}
	}
}

func errorCode(response kmsg.Response) int16 {
	switch r := response.(type) {
	case *kmsg.InitProducerIDResponse:
		return r.ErrorCode
	case *kmsg.EndTxnResponse:
		return r.ErrorCode
	case *kmsg.ProduceResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.OffsetCommitResponse:
		for _, p := range r.Topics[0].Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}

package kafkaclient

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/wire"
)

// pipe is a connection in memory that reports its progress.
type pipe struct {
	net.Conn
	moved *atomic.Int64
}

func (p pipe) Progress() int64 { return p.moved.Load() }

// fakeBroker returns a client whose requests, except ApiVersions, get the frames that respond returns.
// The broker reads one byte for each pause.
func fakeBroker(t *testing.T, pause time.Duration, respond func(correlation int32) []byte) *Client {
	serve := func(c net.Conn, moved *atomic.Int64) {
		defer c.Close()
		for head := make([]byte, 12); ; {
			if _, err := io.ReadFull(c, head); err != nil {
				return
			}
			correlation := int32(binary.BigEndian.Uint32(head[8:]))
			for range binary.BigEndian.Uint32(head) - 8 {
				time.Sleep(pause)
				io.ReadFull(c, make([]byte, 1))
				moved.Add(1)
			}
			if head[5] == wire.KeyApiVersions {
				c.Write(wire.AppendResponse(nil, correlation, &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: 0, MaxVersion: 7}, {ApiKey: 3, MaxVersion: 12}}}))
			} else if frame := respond(correlation); frame != nil {
				c.Write(frame)
			}
		}
	}
	c := New(Config{Seeds: []string{"fake:1"}, ResponseBytesMax: 1 << 20, Dial: func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		moved := new(atomic.Int64)
		go serve(far, moved)
		return pipe{near, moved}, nil
	}})
	t.Cleanup(c.Close)
	return c
}

func metadata(throttle int32) func(int32) []byte {
	return func(correlation int32) []byte {
		return wire.AppendResponse(nil, correlation, &kmsg.MetadataResponse{Version: 12, ThrottleMillis: throttle})
	}
}

func TestOnlyALackOfProgressIsATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if _, err := fakeBroker(t, 15*time.Second, metadata(0)).Metadata(t.Context(), []string{"topic"}); err != nil || time.Since(began) < 5*time.Minute {
			t.Errorf("a slow request ends after %v: %v", time.Since(began), err)
		}
		began = time.Now()
		if _, err := fakeBroker(t, 0, func(int32) []byte { return nil }).Metadata(t.Context(), nil); !errors.Is(err, ErrStalled) || time.Since(began) > 40*time.Second {
			t.Errorf("a request without a response ends after %v: %v", time.Since(began), err)
		}
	})
}

func TestExtraTimeExtendsTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := fakeBroker(t, 0, func(int32) []byte { return nil }), time.Now()
		err := c.Produce(t.Context(), AnyBroker, []Batch{{ExtraTime: time.Minute}}, false)[0].Err
		if took := time.Since(began); !errors.Is(err, ErrStalled) || took < 90*time.Second || took > 2*time.Minute {
			t.Errorf("the request ends after %v: %v", took, err)
		}
	})
}

func TestThrottleDelaysTheNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := fakeBroker(t, 0, metadata(7000)), time.Now()
		for range 3 {
			if _, err := c.Metadata(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != 14*time.Second {
			t.Errorf("three requests take %v", took)
		}
	})
}

// Two brokers with stalled disks, among them the only seed, accept connections but fail each
// Metadata request. The client has idle connections to both, and has used them last.
func TestMetadataAvoidsBrokersThatFailIt(t *testing.T) {
	var stalled atomic.Bool
	respond := func(correlation int32) []byte {
		return wire.AppendResponse(nil, correlation, &kmsg.MetadataResponse{Version: 12, Brokers: []kmsg.MetadataResponseBroker{
			{NodeID: 1, Host: "a", Port: 1}, {NodeID: 2, Host: "b", Port: 1}, {NodeID: 3, Host: "c", Port: 1},
		}})
	}
	healthy, sick := fakeBroker(t, 0, respond), fakeBroker(t, 0, func(correlation int32) []byte {
		if stalled.Load() {
			return make([]byte, 8)
		}
		return respond(correlation)
	})
	c := New(Config{Seeds: []string{"a:1"}, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		return map[string]*Client{"a:1": sick, "b:1": sick, "c:1": healthy}[address].cfg.Dial(ctx, address)
	}})
	defer c.Close()
	if _, err := c.Metadata(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	failures := 0
	for range 10 {
		stalled.Store(false)
		for _, broker := range []int32{2, 1} { // like the fetches that get NOT_LEADER_OR_FOLLOWER
			if _, err := Request[*kmsg.MetadataResponse](t.Context(), c, broker, kmsg.NewPtrMetadataRequest()); err != nil {
				t.Fatal(err)
			}
		}
		stalled.Store(true)
		if _, err := c.Metadata(t.Context(), nil); err != nil {
			failures++
		}
	}
	if failures > 2 {
		t.Errorf("%d of 10 requests have failed, want at most one for each stalled broker", failures)
	}

	// Both recover. Then the seed and the third broker, which has never failed, stop.
	stalled.Store(false)
	c.closeIdle(func(*conn) bool { return true })
	c.cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if address != "b:1" {
			return nil, net.ErrClosed
		}
		return sick.cfg.Dial(ctx, address)
	}
	_, _ = c.Metadata(t.Context(), nil)
	if _, err := c.Metadata(t.Context(), nil); err != nil {
		t.Errorf("the second attempt does not find the only running broker: %v", err)
	}
}

func TestHostileResponsesAreRefused(t *testing.T) {
	manyTopics := append(binary.AppendUvarint([]byte{0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0}, 900_000), make([]byte, 900_000)...)
	for name, c := range map[string]struct {
		claimed int
		body    []byte
	}{
		"2 GB": {claimed: 1<<31 - 5}, "2^32 tags": {body: []byte{0xff, 0xff, 0xff, 0xff, 0x0f}}, "a byte for each topic": {body: manyTopics}, "empty": {},
	} {
		client := fakeBroker(t, 0, func(correlation int32) []byte {
			frame := binary.BigEndian.AppendUint32(nil, uint32(4+max(c.claimed, len(c.body))))
			return append(binary.BigEndian.AppendUint32(frame, uint32(correlation)), c.body...)
		})
		if _, err := client.Metadata(t.Context(), nil); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// countingConn takes any number of bytes at once, and has as many to read.
// Decoding neither panics nor hangs, whatever the bytes.
func FuzzResponse(f *testing.F) {
	keys := []kmsg.Key{
		kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.SASLHandshake, kmsg.ApiVersions, kmsg.CreateTopics, kmsg.InitProducerID,
		kmsg.OffsetForLeaderEpoch, kmsg.DescribeConfigs, kmsg.SASLAuthenticate, kmsg.DescribeProducers, kmsg.DescribeQuorum,
		kmsg.IncrementalAlterConfigs,
	}
	response := func(key, version uint8) kmsg.Response {
		resp := keys[int(key)%len(keys)].Response()
		low, high := versionsOf(resp.Key())
		resp.SetVersion(low + int16(version)%(high-low+1))
		return resp
	}
	for key := range uint8(len(keys)) {
		for version := range uint8(10) {
			frame := wire.AppendResponse(nil, 0, response(key, version))[8:]
			if err := wire.DecodeResponse(response(key, version), frame, 1<<20); err != nil {
				f.Fatal(err)
			}
			f.Add(key, version, frame)
		}
	}
	f.Fuzz(func(t *testing.T, key, version uint8, frame []byte) {
		if err := wire.DecodeResponse(response(key, version), frame, 1<<20); err != nil && !errors.Is(err, wire.ErrBody) {
			t.Fatal(err)
		}
	})
}

package kafkaclient

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/wire"
)

// Progress is implemented by connections that can tell whether bytes are moving.
type Progress interface {
	// Progress returns a number that changes whenever bytes are received, or reach the peer.
	Progress() int64
}

// conn is an authenticated connection to one broker. One goroutine uses it at a time.
type conn struct {
	cfg         *Config
	address     string
	raw         net.Conn // below TLS
	stream      net.Conn
	versions    map[int16][2]int16 // the broker's lowest and highest version of each API
	correlation int32
	expiry      time.Time // of the SASL session; zero if it has none
	reaper      *time.Timer
}

// call is one request.
type call struct {
	req kmsg.Request
	// versionMax, if not zero, lowers the version.
	versionMax int16
	// body, if not nil, replaces the encoding of req.
	body [][]byte
	// bodyByID, if not nil, replaces the body of a produce request if the broker has produceByID.
	bodyByID [][]byte
	// wait is how long the broker may hold the request back on purpose.
	wait time.Duration
	// extraTime is added to Config.Stall.
	extraTime time.Duration
	// buffer, if not nil, is reused for the response.
	buffer *[]byte
	// bytesMax limits the response. Zero means limits.UplinkResponseBytesMax.
	bytesMax int
}

// versionsOf returns the versions of an API that this package can use.
func versionsOf(key int16) (low, high int16) {
	switch kmsg.Key(key) {
	case kmsg.Produce:
		return 3, 8 // Client.Produce encodes these
	case kmsg.Fetch:
		return 4, 13
	case kmsg.ListOffsets:
		return 2, 5
	case kmsg.Metadata:
		return 4, 12
	case kmsg.SASLHandshake, kmsg.DescribeQuorum:
		return 1, 1
	case kmsg.OffsetForLeaderEpoch:
		return 2, 3
	case kmsg.CreateTopics:
		return 1, 4
	case kmsg.DescribeConfigs:
		return 0, 2
	case kmsg.InitProducerID, kmsg.SASLAuthenticate:
		return 0, 1
	default:
		return 0, 0
	}
}

func (c *Client) connect(ctx context.Context, address string) (*conn, error) {
	dialing, cancel := context.WithTimeout(ctx, c.cfg.Stall/2)
	defer cancel()
	raw, err := c.cfg.Dial(dialing, address)
	if err != nil {
		return nil, err
	}
	cn := &conn{cfg: &c.cfg, address: address, raw: raw, stream: raw}
	if c.cfg.Secure != nil {
		end := cn.guard(ctx, 0, c.cfg.Stall)
		cn.stream, err = c.cfg.Secure(ctx, raw, address)
		err = end(err)
	}
	if err == nil {
		err = cn.negotiate(ctx)
	}
	if err == nil && c.cfg.SASL != nil {
		err = cn.authenticate(ctx)
	}
	if err == nil && c.cfg.PinCluster {
		err = c.checkCluster(ctx, cn)
	}
	if err != nil {
		cn.close()
		return nil, err
	}
	return cn, nil
}

func (cn *conn) close() { cn.raw.Close() }

// expired reports whether the SASL session is about to end. A new connection replaces it.
func (cn *conn) expired() bool { return !cn.expiry.IsZero() && time.Now().After(cn.expiry) }

func (cn *conn) negotiate(ctx context.Context) error {
	resp, err := cn.exchange(ctx, call{req: kmsg.NewPtrApiVersionsRequest()})
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, ErrStalled) {
			return fmt.Errorf("%w (check that this is a Kafka listener, and check security.protocol and the client certificate)", err)
		}
		return err
	}
	versions := resp.(*kmsg.ApiVersionsResponse)
	cn.versions = map[int16][2]int16{}
	for _, api := range versions.ApiKeys {
		if api.ApiKey >= 0 && api.ApiKey <= kmsg.MaxKey {
			cn.versions[api.ApiKey] = [2]int16{api.MinVersion, api.MaxVersion}
		}
	}
	return Error(versions.ErrorCode, nil)
}

func (cn *conn) authenticate(ctx context.Context) error {
	const stepsMax = 8
	name := cn.cfg.SASL.Name()
	resp, err := cn.exchange(ctx, call{req: &kmsg.SASLHandshakeRequest{Mechanism: name}})
	if err != nil {
		return fmt.Errorf("start SASL: %w", err)
	}
	if h := resp.(*kmsg.SASLHandshakeResponse); h.ErrorCode != 0 {
		offered := h.SupportedMechanisms[:min(len(h.SupportedMechanisms), 8)]
		return fmt.Errorf("the listener refuses sasl.mechanism %s, and offers %.32q: %w", name, offered, kerr.ErrorForCode(h.ErrorCode))
	}
	session, message, err := cn.cfg.SASL.Authenticate(ctx, cn.address)
	for step, done := 0, false; err == nil && (!done || len(message) > 0); step++ {
		sent := time.Now()
		if resp, err = cn.exchange(ctx, call{req: &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}}); err != nil {
			break
		}
		a := resp.(*kmsg.SASLAuthenticateResponse)
		if a.SessionLifetimeMillis > 0 {
			cn.expiry = sent.Add(time.Duration(min(a.SessionLifetimeMillis, 1<<32)) * time.Millisecond * 3 / 4)
		}
		message, err = nil, Error(a.ErrorCode, a.ErrorMessage)
		switch {
		case err != nil || done:
		case step == stepsMax:
			err = errors.New("the broker sends too many challenges")
		default:
			done, message, err = session.Challenge(a.SASLAuthBytes)
		}
	}
	if err != nil {
		return fmt.Errorf("authenticate with %s: %w", name, err)
	}
	return nil
}

// exchange sends a request and reads its response. After any error but ErrUnsupported, the connection
// is unusable.
func (cn *conn) exchange(ctx context.Context, c call) (kmsg.Response, error) {
	if key := c.req.Key(); key != wire.KeyApiVersions {
		low, high := versionsOf(key)
		if c.versionMax != 0 {
			high = min(high, c.versionMax)
		}
		theirs, ok := cn.versions[key]
		if high = min(high, theirs[1]); !ok || high < max(low, theirs[0]) {
			return nil, fmt.Errorf("%w %s", ErrUnsupported, kmsg.NameForKey(key))
		}
		if c.bodyByID != nil && theirs[1] >= produceByID {
			high, c.body = produceByID, c.bodyByID
		}
		c.req.SetVersion(high)
	}
	end := cn.guard(ctx, c.wait, cn.cfg.Stall+c.extraTime)
	var frame []byte
	err := cn.write(c)
	if err == nil {
		frame, err = cn.read(c.buffer, cmp.Or(c.bytesMax, limits.UplinkResponseBytesMax))
	}
	if err = end(err); err != nil {
		return nil, err
	}
	resp := c.req.ResponseKind()
	resp.SetVersion(c.req.GetVersion())
	if err := wire.DecodeResponse(resp, frame, limits.UplinkDecodedBytesMax); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return resp, nil
}

func (cn *conn) write(c call) error {
	cn.correlation++
	head := make([]byte, 4, 128)
	head = binary.BigEndian.AppendUint16(head, uint16(c.req.Key()))
	head = binary.BigEndian.AppendUint16(head, uint16(c.req.GetVersion()))
	head = binary.BigEndian.AppendUint32(head, uint32(cn.correlation))
	head = appendString(head, cn.cfg.ClientID)
	if c.req.IsFlexible() {
		head = append(head, 0)
	}
	if c.body == nil {
		head = c.req.AppendTo(head)
	}
	size := len(head)
	for _, part := range c.body {
		size += len(part)
	}
	binary.BigEndian.PutUint32(head, uint32(size-4))
	w := bufio.NewWriterSize(cn.stream, min(size, 16<<10)) // joins small parts into one TLS record
	_, _ = w.Write(head)                                   // Flush returns the error
	for _, part := range c.body {
		_, _ = w.Write(part)
	}
	return w.Flush()
}

// read returns what follows the correlation ID of the next response.
func (cn *conn) read(buffer *[]byte, bytesMax int) ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(cn.stream, head[:]); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("the broker has closed the connection: %w", err)
		}
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[:])) - 4
	switch {
	case int32(binary.BigEndian.Uint32(head[4:])) != cn.correlation || size < 0:
		return nil, errors.New("the peer's reply is not a Kafka response")
	case size > int64(bytesMax):
		return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrUnreadable, size, bytesMax)
	}
	if buffer == nil {
		buffer = new([]byte)
	}
	b := (*buffer)[:0]
	for len(b) < int(size) { // memory follows the bytes that arrive, not the size that is claimed
		step := min(int(size)-len(b), max(len(b), 2<<20))
		b = slices.Grow(b, step)[:len(b)+step]
		if _, err := io.ReadFull(cn.stream, b[len(b)-step:]); err != nil {
			return nil, err
		}
	}
	if cap(b) <= limits.UplinkRoundBytesMax {
		*buffer = b
	}
	return b, nil
}

// guard closes the connection if the context ends, or if nothing moves for too long. The returned
// function ends the guard, and replaces an error with the reason for closing.
func (cn *conn) guard(ctx context.Context, wait, stall time.Duration) (end func(error) error) {
	const checks = 3
	var stalled, ended atomic.Bool
	var timer atomic.Pointer[time.Timer]
	var check func(mark int64, misses int)
	arm := func(after time.Duration, mark int64, misses int) {
		timer.Store(time.AfterFunc(after, func() { check(mark, misses) }))
	}
	check = func(mark int64, misses int) {
		switch now := cn.progress(); {
		case ended.Load():
		case now != mark:
			arm(stall/checks, now, 0)
		case misses+1 < checks:
			arm(stall/checks, now, misses+1)
		default:
			stalled.Store(true)
			cn.close()
		}
	}
	arm(wait+stall/checks, cn.progress(), 0)
	stop := context.AfterFunc(ctx, cn.close)
	return func(err error) error {
		ended.Store(true)
		timer.Load().Stop()
		switch {
		case !stop():
			return ctx.Err()
		case stalled.Load():
			return fmt.Errorf("%w for %v", ErrStalled, stall)
		}
		return err
	}
}

func (cn *conn) progress() int64 {
	if p, ok := cn.raw.(Progress); ok {
		return p.Progress()
	}
	return 0
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

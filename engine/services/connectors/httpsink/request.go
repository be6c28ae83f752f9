package httpsink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/services/connect/peer"
)

var errTimeout = errors.New("no progress and no response")

// request is an HTTP request, and what has become of it.
type request struct {
	method, url, key string
	body             []byte
	// timeout applies to the time without progress, so a slow upload may take longer.
	timeout time.Duration

	conn atomic.Pointer[net.Conn] // nil until the current attempt has a connection
	// connections exceeds 1 if net/http has retried by itself, because a reused connection broke.
	connections atomic.Int32
}

func (s *sender) do(ctx context.Context, q *request) (reply, error) {
	ctx, cancel := context.WithCancelCause(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { q.conn.Store(nil) },
		GotConn: func(info httptrace.GotConnInfo) { q.conn.Store(&info.Conn); q.connections.Add(1) },
	}))
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel(nil)
	s.env.Go(&group, func() { cancel(q.watch(ctx)) })
	r, err := http.NewRequestWithContext(ctx, q.method, q.url, bytes.NewReader(q.body))
	if err != nil {
		return reply{}, withoutURL(err)
	}
	if r.Header = s.header.Clone(); q.key != "" {
		r.Header.Set(idempotencyHeader, q.key)
	}
	response, err := s.client.Do(r)
	if err != nil {
		return reply{}, withoutURL(err)
	}
	defer func() { _ = response.Body.Close() }() // read-only
	// The status is valid even if the body breaks off.
	text, _ := io.ReadAll(io.LimitReader(response.Body, limits.HTTPSinkBodyBytesMax))
	return reply{response.StatusCode, outbound.RetryAfter(response.Header, s.env.Clock.Now().Wall), string(text)}, nil
}

// watch returns when the context ends, or when the upload has not moved for the timeout.
func (q *request) watch(ctx context.Context) error {
	const checks = 10
	ticker := time.NewTicker(q.timeout / checks)
	defer ticker.Stop()
	var last int64
	for idle := 0; idle < checks; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			idle++
		}
		if conn := q.conn.Load(); conn != nil {
			if sent := peer.Sent(*conn); sent != last {
				last, idle = sent, 0
			}
		}
	}
	return fmt.Errorf("%w within %v (%s)", errTimeout, q.timeout, timeoutSetting)
}

// withoutURL removes the URL from an error, because viewers can read the status.
func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

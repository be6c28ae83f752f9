// Package inference posts the requests of inference steps to a server of the Open Inference Protocol,
// such as KServe, Triton or MLServer. Package steps writes the requests and reads the responses. It
// is kept apart from the network, so that it can run in a child process.
package inference

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidwall/gjson"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connectors/transform/steps"
)

// probeBytes is the size up to which an accepted request replaces an earlier one as the probe.
const probeBytes = 4 << 10

// ErrUnknownServer means that a call has an address that the steps do not name.
var ErrUnknownServer = errors.New("the child process has asked for a server that the steps do not name")

// Client posts the requests of one transform. It follows no redirect, since only an admin may name an
// address. It is not safe for concurrent use.
type Client struct {
	Transport *http.Transport
	// URLs are the addresses that it may call.
	URLs []string
	// Credentials are headers. They are sent only to addresses with the same origin as Server.
	Server      string
	Credentials http.Header
	// Redact masks the secrets in a server's error message.
	Redact func(string) string

	models map[string]*model // by URL
}

// model is what the client has learned about one address.
type model struct {
	classifier peer.Classifier
	accepted   []byte // a request that has succeeded
	failing    []byte // the request that the classifier's evidence is about
}

// Origin returns the scheme, the host and the port of an HTTP address, or "" if it is invalid.
func Origin(address string) string {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || u.User != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return ""
	}
	port := "80"
	if u.Scheme == "https" {
		port = "443"
	}
	return u.Scheme + "://" + net.JoinHostPort(strings.ToLower(u.Hostname()), cmp.Or(u.Port(), port))
}

// Post sends a request, and returns the response's body. The error is a *steps.Rejection if the
// request's records are the cause. Any other error is an outage, after which the same request should be
// retried. The client may keep call.Body.
func (c *Client) Post(ctx context.Context, call steps.Call) ([]byte, error) {
	if !slices.Contains(c.URLs, call.URL) {
		return nil, ErrUnknownServer
	}
	m := c.model(call.URL)
	size := peer.Request{Records: int(gjson.GetBytes(call.Body, "inputs.0.shape.0").Int()), Bytes: len(call.Body)}
	for began := time.Now(); ; {
		body, signal, err := c.send(ctx, call, http.MethodPost, call.Body)
		if err == nil {
			m.succeeded(call.Body, size)
			return body, nil
		}
		if ctx.Err() != nil {
			return nil, err
		}
		switch m.failed(call.Body, size, signal) {
		case peer.Split, peer.BadRecord, peer.TooLarge:
			m.failing = nil
			return nil, &steps.Rejection{Reason: err.Error()}
		case peer.Probe:
			works := c.probe(ctx, call, m, signal)
			if m.classifier.Probed(works); !works {
				return nil, err
			}
		case peer.Retry:
		}
		// The caller may have an open transaction. The evidence is kept for its next call.
		if signal == peer.Unavailable || time.Since(began) >= call.Timeout {
			return nil, err
		}
	}
}

func (c *Client) model(address string) *model {
	if c.models == nil {
		c.models = map[string]*model{}
	}
	if c.models[address] == nil {
		c.models[address] = &model{classifier: peer.Classifier{ExtraProbes: 1}}
	}
	return c.models[address]
}

func (m *model) succeeded(body []byte, size peer.Request) {
	// A session that starts again repeats the requests before the failing one.
	if m.failing == nil || bytes.Equal(body, m.failing) {
		m.failing = nil
		m.classifier.Succeeded(size)
	}
	if m.accepted == nil || len(body) <= max(len(m.accepted), probeBytes) {
		m.accepted = body
	}
}

func (m *model) failed(body []byte, size peer.Request, signal peer.Signal) peer.Verdict {
	if !bytes.Equal(body, m.failing) {
		m.failing = body
		m.classifier.Reset()
	}
	return m.classifier.Failed(size, signal)
}

// probe reports whether the model works for other input: an earlier request, or else a made-up one.
// The made-up row has the failing row's shape, which may be what the server rejects. So until a
// request has succeeded, the protocol's readiness check decides about a rejection.
func (c *Client) probe(ctx context.Context, call steps.Call, m *model, failure peer.Signal) bool {
	for _, body := range [][]byte{m.accepted, call.Probe} {
		if body == nil || bytes.Equal(body, call.Body) {
			continue
		}
		if _, _, err := c.send(ctx, call, http.MethodPost, body); err == nil {
			return true
		}
	}
	u, err := url.Parse(call.URL)
	if err != nil || m.accepted != nil || failure != peer.Rejected {
		return false
	}
	call.URL = u.JoinPath("..", "ready").String()
	body, _, err := c.send(ctx, call, http.MethodGet, nil)
	return err == nil && gjson.GetBytes(body, "ready").Type != gjson.False
}

func (c *Client) send(ctx context.Context, call steps.Call, method string, body []byte) ([]byte, peer.Signal, error) {
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connected.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	origin := Origin(call.URL) // errors omit the rest of the address, because viewers see them
	request, err := http.NewRequestWithContext(ctx, method, call.URL, bytes.NewReader(body))
	if err != nil {
		return nil, peer.Unavailable, fmt.Errorf("the address of %s is invalid", origin)
	}
	authenticated := len(c.Credentials) > 0 && origin == Origin(c.Server)
	if authenticated {
		maps.Copy(request.Header, c.Credentials)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := c.Transport.RoundTrip(request)
	if err != nil {
		return nil, peer.SignalOfError(err, connected.Load()), fmt.Errorf("request to %s: %w", origin, err)
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, limits.InferenceBytesMax+1))
	switch status := response.StatusCode; {
	case err != nil:
		return nil, peer.Unexplained, fmt.Errorf("read the inference server's response: %w", err)
	case (status == http.StatusUnauthorized || status == http.StatusForbidden) && !authenticated:
		return nil, peer.Unavailable, fmt.Errorf("%w; the transform has no credentials for it: set inference.server=%s and inference.token with `cairn connect update`", c.explain(status, body), origin)
	case status == http.StatusNotFound, status != http.StatusOK && status/100 == 2: // no such model, or no result
		return nil, peer.Unavailable, c.explain(status, body)
	case status != http.StatusOK:
		return nil, peer.SignalOfStatus(status), c.explain(status, body)
	case len(body) > limits.InferenceBytesMax:
		return nil, peer.Oversized, fmt.Errorf("the inference server's response is larger than %d MiB", limits.InferenceBytesMax>>20)
	}
	return body, peer.Accepted, nil
}

// explain quotes the protocol's error object, or else the start of the body.
func (c *Client) explain(status int, body []byte) error {
	var failure struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(body, &failure) != nil || failure.Error == "" {
		failure.Error = string(body)
	}
	return fmt.Errorf("the inference server responds with %d %s: %.300q",
		status, http.StatusText(status), c.Redact(failure.Error))
}

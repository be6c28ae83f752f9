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
	"net/url"
	"slices"
	"strings"

	"cairn/engine/internal/services/transform/steps"
	"cairn/engine/limits"
)

// A request is rejected if it gets the status 500 on triesBefore attempts, a probe then succeeds, and
// triesAfter more attempts fail. The attempts are consecutive, so that one broken replica behind a
// round-robin balancer cannot receive all of them.
const (
	triesBefore = 3
	triesAfter  = 2
	// probeBytes is the size up to which an accepted request replaces an earlier one as the probe.
	probeBytes = 4 << 10
)

// ErrUnknownServer means that a call has an address that the steps do not name.
var ErrUnknownServer = errors.New("the child process has asked for a server that the steps do not name")

// errInternal matches the status 500, with which servers report both their own failures and input on
// which a model fails.
var errInternal = errors.New("500 Internal Server Error")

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

	accepted map[string][]byte // a request that has succeeded, by URL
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
	for tries := 1; ; tries++ {
		body, err := c.send(ctx, call, call.Body)
		switch {
		case err == nil:
			c.remember(call)
			return body, nil
		case !errors.Is(err, errInternal), tries == triesBefore && !c.probe(ctx, call):
			return nil, err
		case tries == triesBefore+triesAfter:
			return nil, &steps.Rejection{Reason: err.Error()}
		}
	}
}

func (c *Client) remember(call steps.Call) {
	if c.accepted == nil {
		c.accepted = map[string][]byte{}
	}
	if old := c.accepted[call.URL]; old == nil || len(call.Body) <= max(len(old), probeBytes) {
		c.accepted[call.URL] = call.Body
	}
}

// probe reports whether the model works for other input: an earlier request, or else a made-up one.
func (c *Client) probe(ctx context.Context, call steps.Call) bool {
	for _, body := range [][]byte{c.accepted[call.URL], call.Probe} {
		if body == nil || bytes.Equal(body, call.Body) {
			continue
		}
		if _, err := c.send(ctx, call, body); err == nil {
			return true
		}
	}
	return false
}

func (c *Client) send(ctx context.Context, call steps.Call, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	origin := Origin(call.URL) // errors omit the rest of the address, because viewers see them
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, call.URL, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("the address of %s is invalid", origin)
	}
	authenticated := len(c.Credentials) > 0 && origin == Origin(c.Server)
	if authenticated {
		maps.Copy(request.Header, c.Credentials)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := c.Transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("request to %s: %w", origin, err)
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, limits.InferenceBytesMax+1))
	switch status := response.StatusCode; {
	case err != nil:
		return nil, fmt.Errorf("read the inference server's response: %w", err)
	case status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity:
		return nil, &steps.Rejection{Reason: c.explain(status, body).Error()}
	case (status == http.StatusUnauthorized || status == http.StatusForbidden) && !authenticated:
		return nil, fmt.Errorf("%w; the transform has no credentials for it: set inference.server=%s and inference.token with `cairn connect update`", c.explain(status, body), origin)
	case status != http.StatusOK:
		return nil, c.explain(status, body)
	case len(body) > limits.InferenceBytesMax:
		return nil, &steps.Rejection{Reason: fmt.Sprintf("the inference server's response is larger than %d MiB", limits.InferenceBytesMax>>20)}
	}
	return body, nil
}

// explain quotes the protocol's error object, or else the start of the body.
func (c *Client) explain(status int, body []byte) error {
	var failure struct{ Error string }
	if json.Unmarshal(body, &failure) != nil || failure.Error == "" {
		failure.Error = string(body)
	}
	cause := errInternal
	if status != http.StatusInternalServerError {
		cause = fmt.Errorf("%d %s", status, http.StatusText(status))
	}
	return fmt.Errorf("the inference server responds with %w: %.300q", cause, c.Redact(failure.Error))
}

// Package client is a Go client of a cairn node's HTTP API, over TCP or the node's Unix socket.
// [Client.Do], [List] and [Stream] reach every route, and the other methods are shorthands.
//
// A path is relative to /api/v1, and may have a query. Escape the names in it with
// [url.PathEscape]. An error that the node reports is an [*api.Problem], and a failure to reach the
// node is a [*url.Error]. The client does not repeat a failed request, and the context sets its
// timeout.
package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"cairn/engine/api"
	"cairn/platform/unixsocket"
)

const (
	responseBytesDefault = 64 << 20
	// problemBytesMax limits how much of an error response is read.
	problemBytesMax = 1 << 20
)

// ErrInvalidName means that a path has an empty name, "." or "..". The node would redirect such a
// path to another route.
var ErrInvalidName = errors.New("not a valid name")

// Config says how to reach a node. Set either URL or Socket.
type Config struct {
	// URL is the node's HTTP port without /api/v1, such as "https://node-1.lan:9600".
	URL string
	// Socket is the path of the node's Unix socket, which gives full access without a login.
	Socket string
	// User and Password log in. Unless the URL names a loopback address, they require HTTPS.
	User, Password string
	// HTTP sends the requests to URL. Its transport holds the cluster's CA, and any client
	// certificate. The default is http.DefaultClient.
	HTTP *http.Client
	// ResponseBytesMax limits a JSON response, and each value of a stream. The default is 64 MiB.
	ResponseBytesMax int64
}

// Client sends requests to one node. It is safe for concurrent use, and needs no closing.
type Client struct{ cfg Config }

// New returns a client. It does not connect yet.
func New(cfg Config) (*Client, error) {
	if cfg.Socket != "" {
		if cfg.URL != "" || cfg.HTTP != nil || cfg.User != "" {
			return nil, errors.New("a client of the Unix socket takes no URL, HTTP client or user")
		}
		cfg.URL, cfg.HTTP = "http://node", &http.Client{Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, cfg.Socket) },
		}}
	}
	u, err := url.Parse(cfg.URL)
	switch {
	case err != nil: // it quotes the URL, which may have a password
		return nil, errors.New("the URL is invalid, want http://HOST:PORT or https://HOST:PORT")
	case u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil:
		return nil, fmt.Errorf("the URL is %q, want http://HOST:PORT or https://HOST:PORT", u.Redacted())
	case cfg.User != "" && u.Scheme == "http" && !strings.EqualFold(u.Hostname(), "localhost") && !net.ParseIP(u.Hostname()).IsLoopback():
		return nil, fmt.Errorf("the password would be sent to %s unencrypted: use https", u.Host)
	}
	cfg.URL, cfg.HTTP = strings.TrimSuffix(cfg.URL, "/"), cmp.Or(cfg.HTTP, http.DefaultClient)
	cfg.ResponseBytesMax = cmp.Or(cfg.ResponseBytesMax, responseBytesDefault)
	return &Client{cfg}, nil
}

// Do sends a request. The body is nil, a file as []byte or io.Reader, or a value for JSON. The
// result is nil, an io.Writer that gets a download, or a pointer into which the JSON is decoded.
func (c *Client) Do(ctx context.Context, method, path string, body, result any) error {
	response, err := c.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	limited := &limitedReader{Reader: response.Body, bytesMax: c.cfg.ResponseBytesMax}
	if file, ok := result.(io.Writer); ok {
		_, err = io.Copy(file, response.Body)
	} else if result != nil && response.StatusCode != http.StatusNoContent {
		err = decode(limited, result)
	} else {
		_, _ = io.Copy(io.Discard, limited) // so that the connection can be reused
	}
	if err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	return nil
}

// open returns a successful response, whose body the caller must close.
func (c *Client) open(ctx context.Context, method, path string, body any) (*http.Response, error) {
	path = strings.TrimPrefix(path, "/")
	route, _, _ := strings.Cut(path, "?")
	for name := range strings.SplitSeq(route, "/") {
		if name == "" || name == "." || name == ".." {
			return nil, fmt.Errorf("%q is %w", name, ErrInvalidName)
		}
	}
	header, content, err := encode(body)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, method, c.cfg.URL+api.Prefix+"/"+path, content)
	if err != nil {
		return nil, err
	}
	if request.Header = header; c.cfg.User != "" {
		request.SetBasicAuth(c.cfg.User, c.cfg.Password)
	}
	response, err := c.cfg.HTTP.Do(request)
	if err != nil || response.StatusCode < http.StatusMultipleChoices {
		return response, err
	}
	defer func() { _ = response.Body.Close() }()                          // read-only
	text, _ := io.ReadAll(io.LimitReader(response.Body, problemBytesMax)) // the status is enough
	var problem api.Problem
	if json.Unmarshal(text, &problem) != nil || problem.Message == "" { // from a proxy, or a release without the API
		problem = api.Problem{Message: fmt.Sprintf("status %d: %.300s", response.StatusCode, bytes.TrimSpace(text))}
	}
	problem.Status = int32(response.StatusCode)
	return nil, &problem
}

func encode(body any) (http.Header, io.Reader, error) {
	switch body := body.(type) {
	case nil:
		return http.Header{"Content-Type": {"application/json"}}, http.NoBody, nil
	case []byte:
		return http.Header{"Content-Type": {"application/octet-stream"}}, bytes.NewReader(body), nil
	case io.Reader: // the caller closes it
		return http.Header{"Content-Type": {"application/octet-stream"}, "Expect": {"100-continue"}}, io.NopCloser(body), nil
	}
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	return http.Header{"Content-Type": {"application/json"}}, &encoded, encoder.Encode(body)
}

func decode(r io.Reader, into any) error {
	decoder := json.NewDecoder(r)
	decoder.UseNumber()
	return decoder.Decode(into)
}

// limitedReader is like io.LimitedReader, but reports its limit as an error.
type limitedReader struct {
	io.Reader
	read, bytesMax int64
}

func (l *limitedReader) Read(b []byte) (int, error) {
	if l.read >= l.bytesMax {
		return 0, fmt.Errorf("it exceeds the client's limit of %d bytes", l.bytesMax)
	}
	n, err := l.Reader.Read(b[:min(int64(len(b)), l.bytesMax-l.read)])
	l.read += int64(n)
	return n, err
}

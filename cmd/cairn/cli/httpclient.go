package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/client"

	"github.com/spf13/cobra"
)

// HTTPClient is a client for a node's HTTP API, over TCP or over the node's unix socket.
type HTTPClient struct {
	Client *http.Client
	Base   string // URL prefix: scheme and host
	At     string // address to show in messages
	Login  Login
}

// bufferedConn reads ahead beneath TLS. On its own, crypto/tls reads little more than one 16 KiB record
// with each system call, which slows down a backup.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

// Read implements net.Conn.
func (c bufferedConn) Read(b []byte) (int, error) { return c.reader.Read(b) }

func dialBuffered(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := Web.Transport.(*http.Transport).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return bufferedConn{c, bufio.NewReaderSize(c, 256<<10)}, nil
}

type tlsKey struct{}

// UseTLS makes HTTPClientOf ignore the login flags, because this TLS configuration authenticates
// both ends.
func UseTLS(c *cobra.Command, config *tls.Config) {
	c.SetContext(context.WithValue(c.Context(), tlsKey{}, config))
}

func secureClient(config *tls.Config) *http.Client {
	t := Web.Transport.(*http.Transport).Clone()
	t.TLSClientConfig, t.DialContext = config, dialBuffered
	return &http.Client{Transport: t}
}

// HTTPClientOf returns a client for the node that the flags select.
func HTTPClientOf(c *cobra.Command) (*HTTPClient, error) {
	n, err := selectSocket(c, "http")
	if err != nil {
		return nil, err
	}
	if n != "" {
		return n.Console(), nil
	}
	text, _ := c.Flags().GetString("http")
	addresses := strings.Split(text, ",")
	if len(addresses) > 1 && IsAboutOneMachine(c) {
		return nil, Usage("%s acts on one machine: name only that one with --address", c.CommandPath())
	}
	at, err := newHTTPClient(c, addresses)
	if err != nil || len(addresses) == 1 {
		return at, err
	}
	return selectNode(c, at, addresses), nil
}

// newHTTPClient returns a client for the first address, with a login that is safe for all.
func newHTTPClient(c *cobra.Command, addresses []string) (*HTTPClient, error) {
	address := addresses[0]
	if config, ok := c.Context().Value(tlsKey{}).(*tls.Config); ok {
		return &HTTPClient{Client: secureClient(config), Base: "https://" + address, At: address}, nil
	}
	at := &HTTPClient{Client: Web, Base: "http://" + address, At: address}
	secure, err := tlsOf(c)
	if err != nil {
		return nil, err
	}
	if secure != nil {
		at.Client, at.Base = secureClient(secure), "https://"+address
	}
	exposes := func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		return !IsLoopback(host)
	}
	at.Login, err = loginOf(c)
	if err == nil && at.Login.User != "" && secure == nil && slices.ContainsFunc(addresses, exposes) {
		return nil, Usage("--user %s: the password would be sent unencrypted; use --ca with the cluster's CA certificate to enable TLS", at.Login.User)
	}
	return at, err
}

// LocalHTTPClientOf is like HTTPClientOf, but for commands in which --user names the user that the
// command is about, rather than the user to authenticate as. On the node's own machine it uses the
// unix socket, which needs no authentication.
func LocalHTTPClientOf(c *cobra.Command) (*HTTPClient, error) {
	if _, given := AddressGiven(c, "http"); !given {
		if n, _ := LocalNode(c.Context()); n != "" {
			return n.Console(), CheckTarget(c, "http", n)
		}
	}
	return HTTPClientOf(c)
}

// Do sends a request for path, with the user's credentials if there are any.
func (at *HTTPClient) Do(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, at.Base+path, body)
	if err != nil {
		return nil, Usage("--http %s: %w", at.At, err)
	}
	if header != nil {
		r.Header = header
	}
	// Add Basic authentication as a further Authorization header, because a request for a ZooKeeper
	// AdminServer command already has its own.
	if at.Login.User != "" {
		others := r.Header.Values("Authorization")
		r.SetBasicAuth(at.Login.User, at.Login.Password)
		r.Header["Authorization"] = append(others, r.Header.Get("Authorization"))
	}
	return at.Client.Do(r)
}

// AuthError returns the error for a response that rejects the caller's login or permissions, and
// nil for any other response.
func AuthError(resp *http.Response, respBody []byte) error {
	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests:
		if !json.Valid(respBody) {
			return errors.New(strings.TrimSpace(string(respBody)))
		}
	}
	return nil
}

// HTTPCall sends a request to a node's HTTP API. The body is nil, or a value for JSON. If the
// last argument is not nil, the JSON response is decoded into it.
func HTTPCall(c *cobra.Command, method, path string, body, into any) error {
	return HTTPCallWithin(30*time.Second, c, method, path, body, into)
}

// HTTPCallWithin is like HTTPCall, with the given timeout.
func HTTPCallWithin(limit time.Duration, c *cobra.Command, method, path string, body, into any) error {
	at, err := HTTPClientOf(c)
	if err != nil {
		return err
	}
	return at.CallWithin(c.Context(), limit, method, path, body, into)
}

// CallAPI is HTTPCall for a path below /api/v1. Unlike with an APIArea, every error that the node
// reports has the exit code ExitFailed.
func CallAPI(c *cobra.Command, method, path string, body, into any) error {
	return HTTPCall(c, method, api.Prefix+path, body, into)
}

// Change returns a command body that sends a request with CallAPI, and then prints the message
// done.
func Change(method, path string, body any, done string) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, _ []string) error {
		if err := CallAPI(c, method, path, body, nil); err != nil {
			return err
		}
		return NewPrinter(c).Result(done, map[string]any{"ok": true})
	}
}

// Print returns a command body that fetches path, and prints the response as JSON or else with
// show.
func Print[T any](path string, show func(Printer, T) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, _ []string) error {
		var got T
		if err := HTTPCall(c, http.MethodGet, path, nil, &got); err != nil {
			return err
		}
		out := NewPrinter(c)
		if out.JSON {
			return out.Object(got)
		}
		return show(out, got)
	}
}

// CallWithin is like call with a timeout. If into is not nil, the JSON response is decoded into it.
func (at *HTTPClient) CallWithin(ctx context.Context, limit time.Duration, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	respBody, err := at.Call(ctx, method, path, body)
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(respBody, into)
}

// Call sends a request and returns the response body, or the error that the node reported. The body
// is nil, or a value for JSON.
func (at *HTTPClient) Call(ctx context.Context, method, path string, body any) (_ []byte, err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	return at.Send(ctx, method, path, "application/json", bytes.NewReader(encoded))
}

// Send is like call, but streams a request body of any content type.
func (at *HTTPClient) Send(ctx context.Context, method, path, kind string, body io.Reader) ([]byte, error) {
	resp, err := at.Do(ctx, method, path, http.Header{"Content-Type": {kind}}, body)
	if err != nil {
		return nil, Unreachable("cairn's HTTP API", at.At, "--http", err)
	}
	defer func() { _ = resp.Body.Close() }() // read-only
	respBody, err := io.ReadAll(io.LimitReader(resp.Body, ResponseBytesMax))
	if err != nil || resp.StatusCode < http.StatusMultipleChoices {
		return respBody, err
	}
	failed := ErrorOf(resp.StatusCode, respBody)
	// Say which user failed to authenticate, because the command may be about a different user.
	if resp.StatusCode == http.StatusUnauthorized && at.Login.User != "" {
		failed.Message = "login as " + at.Login.User + ": " + failed.Message
	}
	return nil, failed
}

// StatusError is an HTTP error response from a node.
type StatusError struct {
	Status int
	// Code is that of an api.Problem. It is empty for a route outside /api/v1.
	Code    string
	Message string
}

// ErrorOf returns the error that the body of a failed response describes.
func ErrorOf(status int, body []byte) *StatusError {
	var failed struct {
		Code    string `json:"code"`
		Message string `json:"message"`
		Error   string `json:"error"` // from a route outside /api/v1
	}
	_ = json.Unmarshal(body, &failed) // some routes respond with text
	message := cmp.Or(failed.Message, failed.Error, strings.TrimSpace(string(body)))
	return &StatusError{Status: status, Code: failed.Code, Message: message}
}

// HasCode reports whether err is a StatusError or an api.Problem with that code.
func HasCode(err error, code string) bool {
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return problem.Code == code
	}
	failed, ok := errors.AsType[*StatusError](err)
	return ok && failed.Code == code
}

func (r *StatusError) Error() string { return r.Message }

// Versioned returns a client of the node's /api/v1.
func (at *HTTPClient) Versioned(responseBytesMax int64) (*client.Client, error) {
	return client.New(client.Config{URL: at.Base, User: at.Login.User, Password: at.Login.Password, HTTP: at.Client, ResponseBytesMax: responseBytesMax})
}

// WithExitCode gives an exit code to the client's error for a request that has not reached the node.
func (at *HTTPClient) WithExitCode(err error) error {
	switch {
	case errors.Is(err, client.ErrInvalidName):
		return Usage("%w", err)
	case errors.As(err, new(*url.Error)):
		return Unreachable("cairn's HTTP API", at.At, "--http", err)
	}
	return err
}

// Elsewhere returns a client for another node's HTTP address, with the same credentials.
func (at *HTTPClient) Elsewhere(address string) *HTTPClient {
	other := *at
	scheme, _, _ := strings.Cut(at.Base, "://")
	other.Base, other.At = scheme+"://"+address, address
	return &other
}

// Show fetches path and decodes the JSON response.
func (at *HTTPClient) Show(ctx context.Context, path string, into any) error {
	return at.CallWithin(ctx, 10*time.Second, http.MethodGet, path, nil, into)
}

// ResponseBytesMax is the maximum size of an HTTP response body that is read into memory.
const ResponseBytesMax = 4 << 20

// ErrUnknownPath means that the server responded with 404.
var ErrUnknownPath = errors.New("the server does not support this request")

// ErrAccessDenied means that the node rejected the caller's login or permissions.
var ErrAccessDenied = errors.New("access denied")

// Get fetches path and decodes the JSON response, even if the status is 503.
func (at *HTTPClient) Get(ctx context.Context, path string, into any) error {
	resp, err := at.Do(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // read-only
	if resp.StatusCode == http.StatusNotFound {
		return ErrUnknownPath
	}
	got, err := io.ReadAll(io.LimitReader(resp.Body, ResponseBytesMax))
	if err != nil {
		return err
	}
	if err := AuthError(resp, got); err != nil {
		return fmt.Errorf("%w: %w", ErrAccessDenied, err)
	}
	return json.Unmarshal(got, into)
}

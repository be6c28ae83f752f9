package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// consoleClient is a client for a node's HTTP API, over TCP or over the node's unix socket.
type consoleClient struct {
	client *http.Client
	base   string // URL prefix: scheme and host
	at     string // address to show in messages
	login  login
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
	c, err := web.Transport.(*http.Transport).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return bufferedConn{c, bufio.NewReaderSize(c, 256<<10)}, nil
}

// consoleOf returns a client for the node that the flags select.
func consoleOf(c *cobra.Command) (*consoleClient, error) {
	n, err := selectSocket(c, "http")
	if err != nil {
		return nil, err
	}
	if n != "" {
		return n.console(), nil
	}
	address, _ := c.Flags().GetString("http")
	at := &consoleClient{client: web, base: "http://" + address, at: address}
	secure, err := tlsOf(c)
	if err != nil {
		return nil, err
	}
	if secure != nil {
		t := web.Transport.(*http.Transport).Clone()
		t.TLSClientConfig, t.DialContext = secure, dialBuffered
		at.client, at.base = &http.Client{Transport: t}, "https://"+address
	}
	at.login, err = loginOf(c)
	if host, _, _ := net.SplitHostPort(address); err == nil && at.login.user != "" && secure == nil && !isLoopback(host) {
		return nil, usage("--user %s: the password would be sent unencrypted; use --ca with the cluster's CA certificate to enable TLS", at.login.user)
	}
	return at, err
}

// localConsoleOf is like consoleOf, but for commands in which --user names the user that the
// command is about, rather than the user to authenticate as. On the node's own machine it uses the
// unix socket, which needs no authentication.
func localConsoleOf(c *cobra.Command) (*consoleClient, error) {
	if _, given := addressGiven(c, "http"); !given {
		if n, _ := localNode(c.Context()); n != "" {
			return n.console(), checkTarget(c, "http", n)
		}
	}
	return consoleOf(c)
}

// do sends a request for path, with the user's credentials if there are any.
func (at *consoleClient) do(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, at.base+path, body)
	if err != nil {
		return nil, usage("--http %s: %w", at.at, err)
	}
	if header != nil {
		r.Header = header
	}
	// Add Basic authentication as a further Authorization header, because a request for a ZooKeeper
	// AdminServer command already has its own.
	if at.login.user != "" {
		others := r.Header.Values("Authorization")
		r.SetBasicAuth(at.login.user, at.login.password)
		r.Header["Authorization"] = append(others, r.Header.Get("Authorization"))
	}
	return at.client.Do(r)
}

// authError returns the error for a response that rejects the caller's login or permissions, and
// nil for any other response.
func authError(resp *http.Response, respBody []byte) error {
	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests:
		if !json.Valid(respBody) {
			return errors.New(strings.TrimSpace(string(respBody)))
		}
	}
	return nil
}

// consoleCall sends a request to a node's HTTP API. If the last argument is not nil, the JSON
// response is decoded into it.
func consoleCall(c *cobra.Command, method, path string, body []byte, into any) error {
	return consoleCallWithin(30*time.Second, c, method, path, body, into)
}

func consoleCallWithin(limit time.Duration, c *cobra.Command, method, path string, body []byte, into any) error {
	at, err := consoleOf(c)
	if err != nil {
		return err
	}
	return at.callWithin(c.Context(), limit, method, path, body, into)
}

// callWithin is like call with a timeout. If into is not nil, the JSON response is decoded into it.
func (at *consoleClient) callWithin(ctx context.Context, limit time.Duration, method, path string, body []byte, into any) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	respBody, err := at.call(ctx, method, path, body)
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(respBody, into)
}

// call sends a JSON request and returns the response body, or the error that the node reported.
func (at *consoleClient) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	return at.send(ctx, method, path, "application/json", bytes.NewReader(body))
}

// send is like call, but streams a request body of any content type.
func (at *consoleClient) send(ctx context.Context, method, path, kind string, body io.Reader) ([]byte, error) {
	resp, err := at.do(ctx, method, path, http.Header{"Content-Type": {kind}}, body)
	if err != nil {
		return nil, unreachable("cairn's HTTP API", at.at, "--http", err)
	}
	defer func() { _ = resp.Body.Close() }() // read-only
	respBody, err := io.ReadAll(io.LimitReader(resp.Body, answerBytesMax))
	if err != nil || resp.StatusCode == http.StatusOK {
		return respBody, err
	}
	var failed struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(respBody, &failed) != nil || failed.Error == "" {
		failed.Error = strings.TrimSpace(string(respBody))
	}
	// Say which user failed to authenticate, because the command may be about a different user.
	if resp.StatusCode == http.StatusUnauthorized && at.login.user != "" {
		failed.Error = "login as " + at.login.user + ": " + failed.Error
	}
	return nil, &statusError{resp.StatusCode, failed.Error}
}

// statusError is an HTTP error response from a node.
type statusError struct {
	status  int
	message string
}

func (r *statusError) Error() string { return r.message }

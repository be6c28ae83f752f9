package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// consoleAt is how a command reaches a node by HTTP: its port, or its unix socket.
type consoleAt struct {
	client *http.Client
	base   string // of URLs
	at     string // for people
	login  login
}

// consoleOf finds the node that the flags name.
func consoleOf(c *cobra.Command) (*consoleAt, error) {
	if n := findNearby(c, "http", "CAIRN_HTTP"); n != "" {
		return n.console(), nil
	}
	address, _ := c.Flags().GetString("http")
	at := &consoleAt{client: web, base: "http://" + address, at: address}
	secure, err := tlsOf(c)
	if err != nil {
		return nil, err
	}
	if secure != nil {
		t := web.Transport.(*http.Transport).Clone()
		t.TLSClientConfig = secure
		at.client, at.base = &http.Client{Transport: t}, "https://"+address
	}
	at.login, err = loginOf(c)
	if host, _, _ := net.SplitHostPort(address); err == nil && at.login.user != "" && secure == nil && !isLoopback(host) {
		return nil, usage("--user %s: the password would be sent unencrypted; use --ca with the cluster's CA certificate to enable TLS", at.login.user)
	}
	return at, err
}

// consoleNear is consoleOf, but for a command whose --user says whom it is about: on the node's
// machine it asks as nobody.
func consoleNear(c *cobra.Command) (*consoleAt, error) {
	if !c.Flags().Changed("http") && os.Getenv("CAIRN_HTTP") == "" {
		if n, _ := thisNode(c.Context()); n != "" {
			return n.console(), nil
		}
	}
	return consoleOf(c)
}

// do sends a request to a path.
func (at *consoleAt) do(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, at.base+path, body)
	if err != nil {
		return nil, usage("--http %s: %w", at.at, err)
	}
	if header != nil {
		r.Header = header
	}
	if at.login.user != "" { // beside what ZooKeeper's commands want to know
		others := r.Header.Values("Authorization")
		r.SetBasicAuth(at.login.user, at.login.password)
		r.Header["Authorization"] = append(others, r.Header.Get("Authorization"))
	}
	return at.client.Do(r)
}

// refusedBy is what a node says to somebody who may not ask; nil: it is another answer.
func refusedBy(answer *http.Response, said []byte) error {
	switch answer.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests:
		if !json.Valid(said) {
			return errors.New(strings.TrimSpace(string(said)))
		}
	}
	return nil
}

// consoleCall asks a node by HTTP.
func consoleCall(c *cobra.Command, method, path string, body []byte, into any) error {
	return consoleCallWithin(30*time.Second, c, method, path, body, into)
}

func consoleCallWithin(limit time.Duration, c *cobra.Command, method, path string, body []byte, into any) error {
	at, err := consoleOf(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), limit)
	defer cancel()
	said, err := at.call(ctx, method, path, body)
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(said, into)
}

// call gives what the node answers, or why it does not do what it is asked for.
func (at *consoleAt) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	return at.send(ctx, method, path, "application/json", bytes.NewReader(body))
}

// send is call with a body of any kind, which may take its time.
func (at *consoleAt) send(ctx context.Context, method, path, kind string, body io.Reader) ([]byte, error) {
	answer, err := at.do(ctx, method, path, http.Header{"Content-Type": {kind}}, body)
	if err != nil {
		return nil, unreachable("cairn's HTTP API", at.at, "--http", err)
	}
	defer func() { _ = answer.Body.Close() }() // it was only read
	said, err := io.ReadAll(io.LimitReader(answer.Body, answerBytesMax))
	if err != nil || answer.StatusCode == http.StatusOK {
		return said, err
	}
	var failed struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(said, &failed) != nil || failed.Error == "" {
		failed.Error = strings.TrimSpace(string(said))
	}
	if answer.StatusCode == http.StatusUnauthorized && at.login.user != "" { // the command may be about another user
		failed.Error = "login as " + at.login.user + ": " + failed.Error
	}
	return nil, &saidNo{answer.StatusCode, failed.Error}
}

// saidNo is an answer that says why there is none.
type saidNo struct {
	status int
	said   string
}

func (r *saidNo) Error() string { return r.said }

package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/platform/loopback"
	"cairn/test/nodes/box"
)

const (
	startMax = 30 * time.Second
	memory   = "256MiB" // of a small machine
)

// node is one with listeners at which clients log in.
type node struct {
	prefix []string
	*box.Node
	binary, dir    string
	scram, certain string // the addresses of SASL_SSL and of SSL, which wants certificates
	authority      *x509.CertPool
}

// newNode starts one alone. Settings are lines of [kafka] beside its listeners.
func (s *suite) newNode(ctx context.Context, dir string, settings ...string) (*node, error) {
	c, err := newCluster(s.cairn, dir, 1, settings...)
	if err != nil {
		return nil, err
	}
	return c[0], c.start(ctx)
}

// cluster is nodes that know each other.
type cluster []*node

// newCluster starts nothing.
func newCluster(binary, dir string, count int, settings ...string) (cluster, error) {
	var members []string
	for range count {
		at, err := loopback.Address()
		if err != nil {
			return nil, err
		}
		members = append(members, at)
	}
	var all cluster
	for i := range count {
		flags := []string{"--memory", memory, "--clock", "trusted"}
		if count > 1 {
			flags = append(flags, "--join", strings.Join(members, ","))
		}
		n := &node{binary: binary, dir: filepath.Join(dir, fmt.Sprintf("node-%d", i+1))}
		if count > 1 {
			n.prefix = box.WithNodeID(i + 1)
		}
		if err := n.make(flags, settings); err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	return all, nil
}

func (n *node) make(flags, settings []string) (err error) {
	if err = os.MkdirAll(n.dir, 0o755); err != nil {
		return err
	}
	if n.scram, err = loopback.Address(); err != nil {
		return err
	}
	if n.certain, err = loopback.Address(); err != nil {
		return err
	}
	config := filepath.Join(n.dir, "cairn.toml")
	text := fmt.Sprintf("[kafka]\nlisteners = \"PLAINTEXT://127.0.0.1:0,SASL_SSL://%s,SSL://%s\"\n%s\n", n.scram, n.certain, strings.Join(settings, "\n"))
	if err = os.WriteFile(config, []byte(text), 0o600); err != nil {
		return err
	}
	n.Node, err = box.New(box.Config{Prefix: n.prefix, Binary: n.binary, Data: filepath.Join(n.dir, "data"), Log: n.log(), Flags: append(flags, "--config", config)})
	return err
}

// start starts all and waits until they serve.
func (c cluster) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	for _, n := range c {
		if err := n.Spawn(); err != nil {
			return err
		}
	}
	for i, n := range c {
		if err := n.Ready(ctx); err != nil {
			return fmt.Errorf("node %d: %w", i+1, err)
		}
	}
	return nil
}

func (c cluster) kill() {
	for _, n := range c {
		n.Kill()
	}
}

func (n *node) log() string { return filepath.Join(n.dir, "cairn.log") }

// request posts to the node's unix socket, as cairn's commands do on its machine.
func (n *node) request(ctx context.Context, path string, request, response any) error {
	b, err := json.Marshal(request)
	if err != nil {
		return err
	}
	text, err := n.call(ctx, http.MethodPost, path, b)
	if err != nil || response == nil {
		return err
	}
	return json.Unmarshal(text, response)
}

// get reads a page at the same socket.
func (n *node) get(ctx context.Context, path string) ([]byte, error) {
	return n.call(ctx, http.MethodGet, path, nil)
}

func (n *node) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, method, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", "application/json")
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(n.Data(), "cairn.sock"))
	}}}
	r, err := client.Do(q)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(r.Body, 4<<20))
	if err == nil && r.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s: %s", path, r.Status, bytes.TrimSpace(text))
	}
	return text, err
}

// user makes a user.
func (n *node) user(ctx context.Context, name, password, role string) error {
	return n.request(ctx, "/api/v1/users", map[string]string{"name": name, "password": password, "role": cmp.Or(role, "none")}, nil)
}

// certificate gives a user's, and has the node's authority trusted from then on.
func (n *node) certificate(ctx context.Context, name string) (c tls.Certificate, err error) {
	var text struct{ Key, CA string }
	if err := n.request(ctx, "/api/v1/users/"+url.PathEscape(name)+"/certificates", struct{}{}, &text); err != nil {
		return c, err
	}
	n.authority = x509.NewCertPool()
	if !n.authority.AppendCertsFromPEM([]byte(text.CA)) {
		return c, errors.New("the node's authority has no certificate")
	}
	return pair([]byte(text.Key))
}

// pair reads a key and its certificate from one text.
func pair(text []byte) (tls.Certificate, error) {
	key, _ := pem.Decode(text)
	if key == nil {
		return tls.Certificate{}, errors.New("no key in it")
	}
	return tls.X509KeyPair(text, pem.EncodeToMemory(key))
}

// client is one that logs in with a password over TLS.
func (n *node) client(user, password string, more ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(n.scram), kgo.DialTLSConfig(&tls.Config{RootCAs: n.authority}), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()),
		kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
	}, more...)...)
}

//go:build site

package site

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"

	"cairn/test/harness"
)

const (
	lockPath       = "/line-1"
	sessionTimeout = 40 * time.Second // the longest that a node grants
)

// lock is a ZooKeeper lock, which must outlast every fault but the loss of the site.
type lock struct {
	conn    *zk.Conn
	session int64
}

func (s *site) acquireLock() *lock {
	file := filepath.Join(s.t.TempDir(), "admin.pem")
	s.retry("user", "certificate", harness.Admin, "--to", file)
	certificate, err := tls.LoadX509KeyPair(file, file)
	harness.Must(s.t, err)
	config := &tls.Config{RootCAs: s.TLS.RootCAs, Certificates: []tls.Certificate{certificate}}
	var servers []string
	for _, n := range s.Nodes {
		servers = append(servers, n.ZooKeeper)
	}
	conn, _, err := zk.Connect(servers, sessionTimeout, zk.WithLogger(log.New(io.Discard, "", 0)),
		zk.WithDialer(func(network, address string, _ time.Duration) (net.Conn, error) {
			return tls.DialWithDialer(&net.Dialer{Timeout: sendTimeout}, network, address, config)
		}))
	harness.Must(s.t, err)
	s.t.Cleanup(conn.Close)
	l := &lock{conn: conn}
	harness.Eventually(s.t, "the lock", func() error {
		_, _ = conn.Create(lockPath, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)) // held tells the outcome
		l.session = conn.SessionID()
		return l.held()
	})
	return l
}

func (l *lock) held() error {
	_, stat, err := l.conn.Get(lockPath)
	if err != nil {
		return fmt.Errorf("read the lock: %w", err)
	}
	if stat.EphemeralOwner != l.session {
		return fmt.Errorf("the lock belongs to the session %#x, and not to %#x", stat.EphemeralOwner, l.session)
	}
	return nil
}

// console polls routes over HTTPS like an open web console, on each node in turn.
type console struct {
	stop       func()
	complaints map[string]bool
}

func (s *site) openConsole(interval time.Duration) *console {
	c, turn := &console{complaints: map[string]bool{}}, 0
	client := &http.Client{Timeout: harness.Timeout, Transport: &http.Transport{TLSClientConfig: s.TLS}}
	c.stop = every(interval, func() {
		turn++
		for _, route := range []string{"doctor", "connectors", "topics"} {
			url := fmt.Sprintf("https://%s:%s@%s/api/v1/%s", harness.Admin, harness.Password, s.Nodes[turn%nodeCount].HTTP, route)
			if err := poll(client, url); err != nil {
				c.complaints[fmt.Sprintf("the console's route %s: %v", route, err)] = true
			}
		}
	})
	s.t.Cleanup(c.stop)
	return c
}

// close returns the failed requests, and the findings that the console has shown.
func (c *console) close() []string {
	c.stop()
	return slices.Sorted(maps.Keys(c.complaints))
}

func poll(client *http.Client, url string) error {
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var r report
	if err := json.NewDecoder(response.Body).Decode(&r); err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s, error %v", response.Status, err)
	}
	if problems := r.problems(); len(problems) > 0 {
		return fmt.Errorf("it shows %v", problems)
	}
	return nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/spf13/cobra"

	"cairn/configs"
	"cairn/engine/node"
)

// znodes is a connection to a ZooKeeper server whose paths begin below a chroot, as a connect
// string host:port/chroot asks for. Paths go in and come out as the user has them.
type znodes struct {
	*zk.Conn
	chroot string // empty, or with a slash at its begin and none at its end
}

// zooKeeper connects and waits for a session, so that a server that is not there is said at once.
func zooKeeper(c *cobra.Command) (*znodes, error) {
	text, _ := c.Flags().GetString("servers")
	addresses, chroot, err := configs.Addresses(text, "2181")
	if err != nil {
		return nil, usage("--servers: %w", err)
	}
	dial, err := dialer(c)
	if err != nil {
		return nil, err
	}
	if n := findNearby(c, "servers", "CAIRN_SERVERS"); n != "" {
		dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return n.speak(ctx, "zookeeper", node.LocalZooKeeper)
		}
	}
	who, err := loginOf(c)
	if err != nil {
		return nil, err
	}
	refused, last := make(chan error, 1), new(atomic.Pointer[error])
	connect := func(network, address string, _ time.Duration) (net.Conn, error) {
		to, err := dial(c.Context(), network, address)
		if err != nil {
			last.Store(&err)
			return nil, err
		}
		if to = (telling{to, last}); who.user == "" {
			return to, nil
		}
		return &saslConn{Conn: to, login: who, must: c.Flags().Changed("user"), refused: refused}, nil
	}
	conn, events, err := zk.Connect(addresses, 10*time.Second, zk.WithLogInfo(false), zk.WithDialer(connect), zk.WithLogger(silent{}), zk.WithHostProvider(&rotation{}))
	if err != nil {
		return nil, fmt.Errorf("connect to ZooKeeper at %s: %w", text, err)
	}
	ctx, cancel := context.WithTimeout(c.Context(), dialTime)
	defer cancel()
	for {
		select {
		case e := <-events:
			if e.State != zk.StateHasSession {
				continue
			}
			if auth, _ := c.Flags().GetString("auth"); auth != "" {
				if err := conn.AddAuth("digest", []byte(auth)); err != nil {
					conn.Close()
					return nil, fmt.Errorf("authenticate: %w", err)
				}
			}
			return &znodes{conn, chroot}, nil
		case err := <-refused:
			conn.Close()
			return nil, fmt.Errorf("ZooKeeper at %s rejected the login of %s: %w", text, who.user, err)
		case <-ctx.Done():
			conn.Close()
			reason := errors.New("no session within " + dialTime.String())
			if err := last.Load(); err != nil {
				reason = fmt.Errorf("%w: %w", reason, *err)
			}
			return nil, unreachable("ZooKeeper", text, "--servers", reason)
		}
	}
}

// telling notes why a connection ended. The library tells nobody, and tries again.
type telling struct {
	net.Conn
	last *atomic.Pointer[error]
}

func (t telling) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	if err != nil {
		t.last.Store(&err)
	}
	return n, err
}

type silent struct{}

func (silent) Printf(string, ...any) {}

// rotation implements zk.HostProvider: one server after the other, by name. The library's own looks
// for all names before it connects, and gives up when one of them is not found.
type rotation struct {
	mu            sync.Mutex // protects what follows
	servers       []string
	current, last int // last: where the row began
}

// Init implements zk.HostProvider.
func (r *rotation) Init(servers []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.servers, r.current, r.last = servers, -1, -1
	return nil
}

// Len implements zk.HostProvider.
func (r *rotation) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.servers)
}

// Next implements zk.HostProvider.
func (r *rotation) Next() (server string, again bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current = (r.current + 1) % len(r.servers)
	again = r.current == r.last
	if r.last < 0 {
		r.last = 0
	}
	return r.servers[r.current], again
}

// Connected implements zk.HostProvider.
func (r *rotation) Connected() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = r.current
}

// full is a path as the server has it.
func (z *znodes) full(path string) string {
	if z.chroot == "" || !strings.HasPrefix(path, "/") {
		return path // one without a slash is refused as it is
	}
	return z.chroot + strings.TrimSuffix(path, "/")
}

// shown is a path as the user has it.
func (z *znodes) shown(path string) string { return orRoot(strings.TrimPrefix(path, z.chroot)) }

// Get hides zk.Conn's, and so do the others.
func (z *znodes) Get(path string) ([]byte, *zk.Stat, error) { return z.Conn.Get(z.full(path)) }

// Children are the names of a znode's children.
func (z *znodes) Children(path string) ([]string, *zk.Stat, error) {
	return z.Conn.Children(z.full(path))
}

// ChildrenW also watches them.
func (z *znodes) ChildrenW(path string) ([]string, *zk.Stat, <-chan zk.Event, error) {
	return z.Conn.ChildrenW(z.full(path))
}

// Exists looks for a znode.
func (z *znodes) Exists(path string) (bool, *zk.Stat, error) { return z.Conn.Exists(z.full(path)) }

// ExistsW also watches it.
func (z *znodes) ExistsW(path string) (bool, *zk.Stat, <-chan zk.Event, error) {
	return z.Conn.ExistsW(z.full(path))
}

// Set replaces a znode's data.
func (z *znodes) Set(path string, data []byte, version int32) (*zk.Stat, error) {
	return z.Conn.Set(z.full(path), data, version)
}

// Delete deletes a znode.
func (z *znodes) Delete(path string, version int32) error {
	return z.Conn.Delete(z.full(path), version)
}

// Create creates a znode.
func (z *znodes) Create(path string, data []byte, flags int32, acl []zk.ACL) (string, error) {
	made, err := z.Conn.Create(z.full(path), data, flags, acl)
	return z.shown(made), err
}

// CreateParents creates what is missing above a znode, the chroot too.
func (z *znodes) CreateParents(path string) error {
	full := z.full(path)
	for i, r := range full {
		if r != '/' || i == 0 {
			continue
		}
		if _, err := z.Conn.Create(full[:i], nil, 0, zk.WorldACL(zk.PermAll)); err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
	}
	return nil
}

package fleetsim

import (
	"context"
	"crypto/rand"
	"log/slog"
	random "math/rand/v2"
	"net"
	"net/netip"
	"os"
	"testing/synctest"

	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/ensemble"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/timetest"
	"cairn/platform/vfs"
)

// machine runs one node, and keeps its disk between starts.
type machine struct {
	*location
	name    string
	ip      string
	config  node.Config
	disk    *vfs.Mem
	raftDir string

	node     *node.Node // nil while the machine is off
	powerOff context.CancelFunc
}

func (l *location) newMachine(name string, id int) *machine {
	m := &machine{location: l, name: name, ip: l.addHost(id)}
	m.config = node.Config{
		Version: "test", Data: "/data", HTTP: m.ip + ":25600", CPUs: 1, Limits: limits.Derive(256 << 20), ClockTrusted: true,
		Kafka: &broker.OperatorSettings{Listen: m.ip + ":25092", Settings: map[string]string{"offsets.topic.num.partitions": "1"}},
	}
	m.config.Limits.ZooKeeper.BallastBytes, m.config.Limits.Storage.JournalBytes = 64<<10, 256<<10
	m.replaceDisk()
	return m
}

// replaceDisk gives a machine that is off an empty disk.
func (m *machine) replaceDisk() { m.disk, m.raftDir = vfs.NewMem(), m.w.path("raft") }

// socket is the address that stands in for the node's Unix socket.
func (m *machine) socket() string { return m.ip + ":25603" }

// boot starts the node, and does not wait until it is ready.
func (m *machine) boot() {
	m.w.note("%s starts", m.name)
	var power context.Context
	power, m.powerOff = context.WithCancel(context.Background())
	now, sockets, raftDir := clock.System(), sockets{m.location, power}, m.raftDir
	deps := node.Deps{
		Runtime: mailbox.NewThreads(now), Clock: now, FS: oneDevice{timetest.Disks{Real: m.w.dir, OS: vfs.OS(), Mem: m.disk}}, Random: rand.Reader,
		Observer: observe.Discard(), Listen: sockets.listen, Dial: sockets.dial, Synchronised: func() bool { return true },
		Socket:     func() (net.Listener, error) { return sockets.listen("tcp", m.socket()) },
		IsOperator: func(_, _ netip.AddrPort) bool { return true },
	}
	if os.Getenv("CAIRN_TEST_LOG") != "" {
		deps.Observer = observe.New(slog.New(slog.NewTextHandler(m.w.Output(), nil)).With("machine", m.name))
	}
	var err error
	m.node, err = node.Open(m.config.With(m.w, node.Adjust{Ensemble: func(c *ensemble.Config) { c.Dir = raftDir }}), deps)
	m.w.must(err)
}

func (m *machine) shutDown() {
	m.w.note("%s shuts down", m.name)
	m.w.must(m.node.Close())
	m.powerOff()
	m.node = nil
}

// cutPower loses a random part of the unflushed writes, except those of the raft log. The old node
// then closes on its own copy of the disk, without a network.
func (m *machine) cutPower() {
	if m.node == nil {
		return
	}
	m.w.note("%s loses power", m.name)
	synctest.Wait()
	old, oldDir := m.node, m.raftDir
	m.node, m.raftDir = nil, m.w.path("raft")
	m.disk = m.disk.Crash(random.New(random.NewPCG(m.w.random.Uint64(), 0)))
	m.w.must(os.CopyFS(m.raftDir, os.DirFS(oldDir)))
	m.powerOff()
	synctest.Wait()
	m.w.closing.Go(func() {
		old.Close()
		os.RemoveAll(oldDir)
	})
}

// oneDevice hides the free space of the machine that runs the test.
type oneDevice struct{ timetest.Disks }

func (d oneDevice) Usage(string) (vfs.Usage, error) { return d.Mem.Usage("/") }

// sockets opens the listeners and connections of a node, and closes them when its power ends.
type sockets struct {
	at    *location
	power context.Context
}

func (s sockets) listen(network, address string) (net.Listener, error) {
	if s.power.Err() != nil {
		return nil, net.ErrClosed
	}
	l, err := s.at.w.network.Listen(network, address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(s.power, func() { l.Close() })
	return poweredListener{l, s}, nil
}

func (s sockets) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return s.track(s.at.dial(ctx, network, address))
}

func (s sockets) track(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return &poweredConn{c, s.power, context.AfterFunc(s.power, func() { c.Close() })}, nil
}

type poweredListener struct {
	net.Listener
	sockets sockets
}

func (l poweredListener) Accept() (net.Conn, error) { return l.sockets.track(l.Listener.Accept()) }

type poweredConn struct {
	net.Conn
	power   context.Context
	untrack func() bool
}

func (c *poweredConn) Write(b []byte) (int, error) {
	if c.power.Err() != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *poweredConn) Close() error {
	c.untrack()
	return c.Conn.Close()
}

package harness

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"cairn/test/nodes/box"
)

const (
	// Admin is the user that a secured cluster starts with.
	Admin = "admin"
	// Password is the password of Admin, and of each user from CreateUser.
	Password = "a-test-password"
)

// Config describes a cluster. The zero value is one node without users.
type Config struct {
	Name      string   // tells the logs of several clusters apart
	Nodes     int      // several nodes list each other in --join
	Binary    string   // the default is Binary(t)
	Flags     []string // further flags of `cairn start`
	Prefix    []string // a command that executes each node, such as env or prlimit
	TOML      string   // each node's cairn.toml, until Node.Configure replaces it
	Secure    bool     // creates Admin, and requires authentication, TLS and ACLs
	DiskBytes int64    // gives each node a Disk of this size; needs MainIsolated

	Remote       bool   // see Node.Remote
	CLIBinary    string // runs the commands; the default is each node's own binary
	DefaultClock bool   // omits --clock trusted, so retention by time depends on the machine

	Cgroup      bool  // gives each node a cgroup, to limit and measure CPU and memory; needs root
	MemoryBytes int64 // each node's memory limit; implies Cgroup
	Descriptors int   // each node's hard limit of open files
	DiskInFile  bool  // keeps the Disk's image in a sparse file, so that it does not use up MemoryBytes
}

// Cluster is a set of nodes on loopback ports. A method that takes nodes applies to all of them if
// it is given none.
type Cluster struct {
	Nodes []*Node
	Dir   string // the working and home directory of commands
	// CA is the CA's certificate as PEM, and TLS trusts it. Secure sets both.
	CA  string
	TLS *tls.Config

	t testing.TB
}

// StartCluster starts a cluster, and waits until its nodes are ready.
func StartCluster(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	c := NewCluster(t, cfg)
	c.Start()
	if cfg.Secure {
		c.Secure()
	}
	return c
}

// NewCluster returns a cluster that has not started, and so ignores Config.Secure.
func NewCluster(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	c, members := &Cluster{Dir: t.TempDir(), t: t}, make([]string, max(cfg.Nodes, 1))
	for i := range members {
		members[i] = Address(t)
	}
	for range members {
		c.add(cfg, members)
	}
	return c
}

// Add appends a standalone node that has not started. The test makes it a member.
func (c *Cluster) Add(cfg Config) *Node {
	c.t.Helper()
	return c.add(cfg, nil)
}

func (c *Cluster) add(cfg Config, members []string) *Node {
	t, id := c.t, len(c.Nodes)+1
	t.Helper()
	if cfg.Binary == "" {
		cfg.Binary = Binary(t)
	}
	n := &Node{
		Cluster: c, ID: id, Dir: shortTempDir(t), Remote: cfg.Remote,
		t: t, binary: cfg.Binary, cliBinary: cfg.CLIBinary, config: File(t, "cairn.toml", cfg.TOML),
	}
	n.Log = newLog(t, fmt.Sprintf("%s-%d", cmp.Or(cfg.Name, "node"), id))
	if cfg.DiskBytes > 0 {
		n.Disk = newDisk(t, n.Dir, cfg.DiskBytes, !cfg.DiskInFile)
	}
	flags := []string{"--config", n.config}
	if !cfg.DefaultClock {
		flags = append(flags, "--clock", "trusted")
	}
	prefix := n.confine(cfg)
	if len(members) > 1 {
		flags = append(flags, "--join", strings.Join(members, ","))
		prefix = append(prefix, box.WithNodeID(id)...)
	}
	var err error
	n.Node, err = box.New(box.Config{
		Binary: cfg.Binary, Data: filepath.Join(n.Dir, "data"), Log: n.Log, Prefix: prefix, Flags: append(flags, cfg.Flags...),
	})
	Must(t, err)
	t.Cleanup(n.Kill)
	c.Nodes = append(c.Nodes, n)
	return n
}

// Start starts nodes that are not running, and waits until they are ready.
func (c *Cluster) Start(nodes ...*Node) {
	c.t.Helper()
	for _, n := range c.orAll(nodes) {
		Must(c.t, n.Spawn())
	}
	for _, n := range c.orAll(nodes) {
		Promptly(c.t, pollIntervalMin, fmt.Sprintf("node %d", n.ID), func() error {
			if !n.Running() {
				c.t.Fatalf("node %d has ended while starting", n.ID)
			}
			if !box.Ready(n.HTTP) {
				return errors.New("it is not ready")
			}
			return nil
		})
	}
}

// Stop shuts nodes down with SIGTERM, all at once. Each must exit with status 0.
func (c *Cluster) Stop(nodes ...*Node) {
	c.t.Helper()
	var wg sync.WaitGroup
	errs := make([]error, len(c.orAll(nodes)))
	for i, n := range c.orAll(nodes) {
		wg.Go(func() { errs[i] = n.Stop(Timeout) })
	}
	wg.Wait()
	Must(c.t, errors.Join(errs...))
}

// Kill ends nodes with SIGKILL. It freezes them first, so that none reacts to the end of another.
// A node that has already ended fails the test, since a restart would hide its crash.
func (c *Cluster) Kill(nodes ...*Node) {
	c.t.Helper()
	for _, n := range c.orAll(nodes) {
		if !n.Running() {
			c.t.Fatalf("node %d has ended before it was killed", n.ID)
		}
		Must(c.t, syscall.Kill(n.PID(), syscall.SIGSTOP))
	}
	for _, n := range c.orAll(nodes) {
		n.Kill()
	}
}

// Restart kills those of the nodes that run, and starts all of them.
func (c *Cluster) Restart(nodes ...*Node) {
	c.t.Helper()
	var running []*Node
	for _, n := range c.orAll(nodes) {
		if n.Running() {
			running = append(running, n)
		}
	}
	if len(running) > 0 {
		c.Kill(running...)
	}
	c.Start(nodes...)
}

// CutPower kills nodes, and discards what they have not flushed. It needs Config.DiskBytes.
func (c *Cluster) CutPower(nodes ...*Node) {
	c.t.Helper()
	c.Kill(nodes...)
	for _, n := range c.orAll(nodes) {
		n.Disk.CutPower()
	}
}

// Any returns the first running node.
func (c *Cluster) Any() *Node {
	c.t.Helper()
	for _, n := range c.Nodes {
		if n.Running() {
			return n
		}
	}
	c.t.Fatal("no node is running")
	return nil
}

// CLI is Node.CLI on any running node.
func (c *Cluster) CLI(args ...string) string {
	c.t.Helper()
	return c.Any().CLI(args...)
}

// File writes a private file into Dir, and returns its path.
func (c *Cluster) File(name, content string) string {
	c.t.Helper()
	path := filepath.Join(c.Dir, name)
	Must(c.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// CreateUser creates a user with Password. The flags are those of `cairn user create`.
func (c *Cluster) CreateUser(name string, flags ...string) {
	c.t.Helper()
	Eventually(c.t, "the user "+name, func() error { // fails until all nodes have published their keys
		_, err := c.Any().TryCLI(Password, append([]string{"user", "create", name}, flags...)...)
		return err
	})
}

// Secure creates Admin and enables the security policy. Later Kafka clients log in as Admin.
func (c *Cluster) Secure() {
	c.t.Helper()
	c.CreateUser(Admin, "--role", "admin")
	c.CLI("security", "enable", "--yes")
	c.CA = c.CLI("cluster", "ca")
	c.TLS = Trusting(c.t, c.CA)
}

// Trusting returns a TLS configuration that trusts the CA certificates in a PEM text.
func Trusting(t testing.TB, pem string) *tls.Config {
	t.Helper()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(pem)) {
		t.Fatalf("no certificate in %q", pem)
	}
	return &tls.Config{RootCAs: roots}
}

func (c *Cluster) orAll(nodes []*Node) []*Node {
	if len(nodes) == 0 {
		return c.Nodes
	}
	return nodes
}

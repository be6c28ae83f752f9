package node

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/control/accounts"
	"cairn/engine/control/zkconfig"
)

// overTLS is a session of go-zookeeper.
func overTLS(t *testing.T, address string, cfg *tls.Config) (*zk.Conn, bool) {
	t.Helper()
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, cfg)
	}
	c, events, err := zk.Connect([]string{address}, timeout, zk.WithDialer(dial), zk.WithLogger(quiet{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for late := time.After(timeout); ; {
		select {
		case e := <-events:
			if e.State == zk.StateHasSession {
				return c, true
			} else if e.State == zk.StateDisconnected {
				c.Close()
				return c, false
			}
		case <-late:
			t.Fatalf("%s neither grants a session nor closes the connection", address)
		}
	}
}

type quiet struct{}

func (quiet) Printf(string, ...any) {}

// A zoo.cfg without any file for TLS: clients know the server by the cluster's authority, and are
// the cluster's users by the certificates that it gave them. At the port that is for all they may
// speak TLS or not.
func TestZooKeeperOverTLSWithTheClustersOwnCertificates(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := ofFile(t, "admin.enableServer=false\nsecureClientPort=0\nsecureClientPortAddress=127.0.0.1\nclient.portUnification=true\n")
	n := open(t, c)
	defer closeNode(t, n)
	ctx := inTime(t)
	if err := n.accounts.Users.Create(ctx, "anna", "correct horse", auth.Admin, false); err != nil {
		t.Fatal(err)
	}
	anna, err := n.accounts.IssueCertificate(ctx, accounts.UserChange{Name: "anna"})
	if err != nil {
		t.Fatal(err)
	}
	trust := x509.NewCertPool()
	trust.AppendCertsFromPEM([]byte(anna.Authority))
	own, err := tls.X509KeyPair([]byte(anna.Key), []byte(anna.Key))
	if err != nil {
		t.Fatal(err)
	}
	for name, address := range map[string]string{"the secure port": n.zookeeper.SecureAddr().String(), "the port for all": n.zookeeper.Addr().String()} {
		if _, ok := overTLS(t, address, &tls.Config{RootCAs: trust}); ok {
			t.Errorf("%s: a client without a certificate has a session", name)
		}
		c, ok := overTLS(t, address, &tls.Config{RootCAs: trust, Certificates: []tls.Certificate{own}})
		if !ok {
			t.Errorf("%s: no session", name)
			continue
		}
		path := "/" + strings.ReplaceAll(name, " ", "-")
		if _, err := c.Create(path, nil, 0, zk.AuthACL(zk.PermAll)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		acls, _, err := c.GetACL(path)
		if err != nil || len(acls) != 2 || acls[0].Scheme+acls[0].ID != "x509CN=anna" || acls[1].Scheme+acls[1].ID != "saslanna" {
			t.Errorf("%s: %v %v", name, acls, err)
		}
		if _, _, err := c.Get("/cairn/kafka"); err != zk.ErrNoNode { // an admin may look, and there is no broker
			t.Errorf("%s: %v", name, err)
		}
		if _, _, err := zkClient(t, n).Get("/cairn/kafka"); err != zk.ErrNoAuth {
			t.Errorf("%s: a stranger is told %v", name, err)
		}
		if _, _, err := zkClient(t, n).Get(path); err != zk.ErrNoAuth {
			t.Errorf("%s: a stranger reads it: %v", name, err)
		}
	}
	gone, _ := overTLS(t, n.zookeeper.SecureAddr().String(), &tls.Config{RootCAs: trust, Certificates: []tls.Certificate{own}})
	if err := n.accounts.Users.Create(ctx, "bert", "correct horse", auth.Admin, false); err != nil {
		t.Fatal(err)
	}
	if err := n.accounts.Users.Delete(ctx, "anna"); err != nil {
		t.Fatal(err)
	}
	for ended := time.Now().Add(timeout); gone.State() == zk.StateHasSession; time.Sleep(time.Millisecond) {
		if time.Now().After(ended) {
			t.Fatal("a user who was deleted keeps the connection")
		}
	}
}

// Without any setting clients speak TLS or not, at the same port.
func TestZooKeeperOverTLSWithoutSettings(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Kafka = nil
	n := open(t, cfg)
	defer closeNode(t, n)
	mustCreate(t, zkClient(t, n), "/a", "x", 0)
	c, ok := overTLS(t, n.zookeeper.Addr().String(), &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // the node is ours
	if !ok {
		t.Fatal("no session")
	}
	if data, _, err := c.Get("/a"); err != nil || string(data) != "x" {
		t.Errorf("%q %v", data, err)
	}
}

// Where clients must log in, strangers are told that a server is there, and nothing of the znodes.
func TestZooKeeperTellsUnauthenticatedPeersNothing(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Kafka, cfg.ZooKeeper.Login = nil, true
	n := open(t, cfg)
	defer closeNode(t, n)
	if !n.security.Own().RequiresLogin(policy.ZooKeeper, n.zookeeper.Addr()) {
		t.Error("the port counts as open")
	}
	for word, want := range map[string]string{
		"ruok": "imok", "srvr": "Zookeeper version", "dump": "not in the whitelist", "wchp": "not in the whitelist", "cons": "not in the whitelist", "mntr": "not in the whitelist",
	} {
		c, err := net.Dial("tcp", n.zookeeper.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write([]byte(word)); err != nil {
			t.Fatal(err)
		}
		reported, _ := io.ReadAll(c)
		_ = c.Close()
		if !strings.Contains(string(reported), want) {
			t.Errorf("%s: %q", word, reported)
		}
	}
	if _, _, err := zkClient(t, n).Children("/"); err == nil {
		t.Error("a stranger reads the tree")
	}
}

// What protects and cannot work stops the start; on an older build's data it is named.
func TestZooKeeperKeysThatCannotBeRead(t *testing.T) {
	t.Parallel()
	bad := filepath.Join(t.TempDir(), "bad.pem")
	if err := os.WriteFile(bad, []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := ofFile(t, "admin.enableServer=false\nsecureClientPort=0\nsecureClientPortAddress=127.0.0.1\nssl.keyStore.location="+bad+"\n")
	if n, err := Open(c, testDeps()); err == nil || !strings.Contains(err.Error(), bad) {
		t.Errorf("%v", err)
		if err == nil {
			closeNode(t, n)
		}
	}
	node := filepath.Join(c.Data, "box.toml")
	text, err := os.ReadFile(node)
	if err != nil {
		t.Fatal(err)
	}
	older := bytes.ReplaceAll(text, []byte("strict"), []byte("lenient"))
	if bytes.Equal(older, text) {
		t.Fatalf("box.toml is %s", text)
	}
	if err := os.WriteFile(node, older, 0o600); err != nil {
		t.Fatal(err)
	}
	n := open(t, c)
	defer closeNode(t, n)
	found := false
	for _, u := range zkconfig.Ignored(n.cfg.zooCfg(), n.id.Strict) {
		found = found || u.Name == "secureClientPort"
	}
	if n.zookeeper.SecureAddr() != nil || !found {
		t.Errorf("secure door %v; named: %v", n.zookeeper.SecureAddr(), zkconfig.Ignored(n.cfg.zooCfg(), n.id.Strict))
	}
}

//go:build security

package security

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
	"cairn/test/nodes/box"
)

// rotateCluster starts a cluster whose ports all require TLS and authentication. Its admin is anna.
func rotateCluster(t *testing.T, count int) *cluster {
	c := startCluster(t, harness.Config{Nodes: count})
	c.CreateUser("anna", "--role", "admin")
	c.CLI("security", "enable", "--yes", "--no-acls")
	return c
}

// rotateIssue issues a client certificate, and returns the name of its file.
func rotateIssue(c *cluster, user, generation string) string {
	file := filepath.Join(c.Dir, user+"-"+generation+".pem")
	c.CLI("user", "certificate", user, "--to", file)
	return file
}

// rotateInSync returns an error unless doctor finds all nodes online and all replicas in sync.
func rotateInSync(c *cluster) error {
	out, _ := c.Nodes[0].TryCLI("", "doctor") // the exit code also depends on the test's machine
	if !strings.Contains(out, "3 of 3 voters") || strings.Contains(out, "partition") && !strings.Contains(out, "all its replicas in sync") {
		return errors.New(out)
	}
	return nil
}

// rotateTLS returns the TLS settings of a client. The client presents its certificate even if the
// server does not name the certificate's CA as acceptable, so that the server has to refuse it.
func rotateTLS(t *testing.T, ca, certificateFile string) *tls.Config {
	pair, err := tls.LoadX509KeyPair(certificateFile, certificateFile)
	harness.Must(t, err)
	cfg := harness.Trusting(t, ca)
	cfg.ServerName = "127.0.0.1"
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return cfg
}

// rotateConnections returns, for each port of a node, a function that makes a request which needs
// authentication. Each function connects at its first call and never reconnects.
func rotateConnections(t *testing.T, n *harness.Node, cfg *tls.Config) map[string]func() error {
	dialOnce := func(address string) func() (net.Conn, error) {
		var used atomic.Bool
		return func() (net.Conn, error) {
			if used.Swap(true) {
				return nil, errors.New("the first connection has ended")
			}
			c, err := (&tls.Dialer{Config: cfg}).DialContext(harness.Context(t), "tcp", address)
			if err == nil {
				t.Cleanup(func() { c.Close() })
			}
			return c, err
		}
	}
	return map[string]func() error{
		"Kafka":     rotateKafka(t, n.Kafka, dialOnce(n.Kafka)),
		"ZooKeeper": rotateZooKeeper(t, n.ZooKeeper, dialOnce(n.ZooKeeper)),
		"HTTP":      rotateHTTP(dialOnce(n.HTTP)),
	}
}

func rotateKafka(t *testing.T, address string, dial func() (net.Conn, error)) func() error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RequestRetries(0),
		kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return dial() }))
	harness.Must(t, err)
	t.Cleanup(client.Close)
	return func() error {
		_, err := client.SeedBrokers()[0].Request(harness.Context(t), kmsg.NewPtrMetadataRequest())
		return err
	}
}

func rotateZooKeeper(t *testing.T, address string, dial func() (net.Conn, error)) func() error {
	var conn *zk.Conn
	return func() (err error) {
		if conn == nil {
			conn, _, err = zk.Connect([]string{address}, 30*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)),
				zk.WithDialer(func(string, string, time.Duration) (net.Conn, error) { return dial() }))
			harness.Must(t, err)
			t.Cleanup(conn.Close)
		}
		_, _, err = conn.Children("/")
		return err
	}
}

func rotateHTTP(dial func() (net.Conn, error)) func() error {
	var conn net.Conn
	return func() (err error) {
		if conn == nil {
			opened, err := dial()
			if err != nil {
				return err
			}
			conn = opened
		}
		if _, err := io.WriteString(conn, "GET /cluster HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"); err != nil {
			return err
		}
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode == http.StatusOK {
			return err
		}
		return errors.New(response.Status)
	}
}

// rotateExpect waits until each port serves a new connection or, if served is false, refuses it.
func rotateExpect(t *testing.T, what string, n *harness.Node, cfg *tls.Config, served bool) {
	t.Helper()
	for _, port := range []string{"Kafka", "ZooKeeper", "HTTP"} {
		harness.Eventually(t, what+" on the "+port+" port", func() error {
			err := rotateConnections(t, n, cfg)[port]()
			if (err == nil) != served {
				return fmt.Errorf("want served=%v, got the error %w", served, err)
			}
			return nil
		})
	}
}

// rotateOpen opens a connection to each port. The returned function requires that these connections
// are still served or, if served is false, that they are not.
func rotateOpen(t *testing.T, n *harness.Node, cfg *tls.Config) func(what string, served bool) {
	connections := rotateConnections(t, n, cfg)
	check := func(what string, served bool) {
		t.Helper()
		for port, request := range connections {
			if err := request(); served && err != nil {
				t.Fatalf("%s on the %s port: %v", what, port, err)
			} else if !served && err == nil {
				t.Fatalf("%s on the %s port is still served", what, port)
			}
		}
	}
	check("a new connection", true)
	return check
}

// In each stage of an overlap, every port serves exactly the clients that it should. The node that
// the clients use is not the node on which the commands run.
func TestRotateCAStagesOnEveryPort(t *testing.T) {
	c := rotateCluster(t, 3)
	n := c.Nodes[1]
	oldCA, oldCertificate := c.CLI("cluster", "ca"), rotateIssue(c, "anna", "old")
	rotateExpect(t, "the first certificate", n, rotateTLS(t, oldCA, oldCertificate), true)
	oldConnections := rotateOpen(t, n, rotateTLS(t, oldCA, oldCertificate))

	c.CLI("security", "rotate-ca", "--overlap")
	both, newCertificate := c.CLI("cluster", "ca"), rotateIssue(c, "anna", "new")
	_, rest := pem.Decode([]byte(both))
	newCA := string(rest)
	if oldCA+newCA != both {
		t.Fatalf("cluster ca prints:\n%s", both)
	}
	rotateExpect(t, "overlap: the new certificate", n, rotateTLS(t, both, newCertificate), true)
	rotateExpect(t, "overlap: the old files", n, rotateTLS(t, oldCA, oldCertificate), true)
	rotateExpect(t, "overlap: trusting only the new CA", n, rotateTLS(t, newCA, newCertificate), false)
	oldConnections("overlap: an open connection with the old certificate", true)
	newConnections := rotateOpen(t, n, rotateTLS(t, both, newCertificate))

	// A client that offers its certificate only for an acceptable CA, as Java and browsers do.
	selective := rotateTLS(t, both, newCertificate)
	pair, _ := selective.GetClientCertificate(nil)
	selective.GetClientCertificate, selective.Certificates = nil, []tls.Certificate{*pair}
	rotateExpect(t, "overlap: a client that selects its certificate", n, selective, true)

	// A resumed TLS session must not outlive the CA of its client certificate.
	resuming := rotateTLS(t, both, oldCertificate)
	resuming.ClientSessionCache = tls.NewLRUClientSessionCache(8)
	for _, port := range []string{"Kafka", "ZooKeeper", "HTTP"} {
		harness.Must(t, rotateConnections(t, n, resuming)[port]())
	}

	c.CLI("security", "rotate-ca", "--finish")
	rotateExpect(t, "finished: the new files", n, rotateTLS(t, newCA, newCertificate), true)
	oldConnections("finished: an open connection with the old certificate", false)
	newConnections("finished: an open connection with the new certificate", true)
	rotateExpect(t, "finished: the old certificate", n, rotateTLS(t, both, oldCertificate), false)
	rotateExpect(t, "finished: a resumed session", n, resuming, false)
	rotateExpect(t, "finished: trusting only the old CA", n, rotateTLS(t, oldCA, newCertificate), false)
	rotateExpect(t, "finished: a client that selects its certificate", n, selective, true)
}

// Without a security policy, a listener that the node's own settings define follows the rotation too.
func TestRotateCAOnAnSSLListener(t *testing.T) {
	address := harness.Address(t)
	settings := fmt.Sprintf("[kafka]\nlisteners = \"PLAINTEXT://127.0.0.1:0,SSL://%s\"\n\"ssl.client.auth\" = \"required\"\n", address)
	c := startCluster(t, harness.Config{TOML: settings})
	c.CreateUser("anna")
	listener := &harness.Node{Node: &box.Node{Kafka: address}}
	oldCA, oldCertificate := c.CLI("cluster", "ca"), rotateIssue(c, "anna", "old")
	open := rotateConnections(t, listener, rotateTLS(t, oldCA, oldCertificate))["Kafka"]
	harness.Must(t, open())

	c.CLI("security", "rotate-ca")
	both := oldCA + c.CLI("cluster", "ca")
	harness.Must(t, rotateConnections(t, listener, rotateTLS(t, both, rotateIssue(c, "anna", "new")))["Kafka"]())
	if open() == nil {
		t.Error("an open connection with the old certificate is still served")
	}
	if rotateConnections(t, listener, rotateTLS(t, both, oldCertificate))["Kafka"]() == nil {
		t.Error("the old certificate is accepted")
	}
}

// The steps of the manual after a theft.
func TestRotateCAAfterTheft(t *testing.T) {
	c := rotateCluster(t, 3)
	oldCA, oldCertificate := c.CLI("cluster", "ca"), rotateIssue(c, "anna", "old")
	oldConnections := rotateOpen(t, c.Nodes[0], rotateTLS(t, oldCA, oldCertificate))

	c.Kill(c.Nodes[2])
	harness.Eventually(t, "node 3 is reported as unreachable", func() error {
		if out, _ := c.Nodes[0].TryCLI("", "doctor"); !strings.Contains(out, "2 of 3 voters") {
			return errors.New(out)
		}
		return nil
	})
	if _, err := c.Nodes[0].TryCLI("", "security", "rotate-ca"); err == nil || !strings.Contains(err.Error(), "cairn cluster evict") {
		t.Fatalf("a rotation before the eviction: %v", err)
	}
	reported := c.CLI("cluster", "evict", "3")
	t.Log(reported)
	if !strings.Contains(reported, "join secret") || !strings.Contains(reported, "cairn security rotate-ca") || !strings.Contains(reported, "1 user") {
		t.Errorf("evict printed:\n%s", reported)
	}

	// A remote admin, whose own certificate and CA file become invalid, still gets the response.
	saved := c.File("ca.pem", oldCA)
	t.Log(c.CLI("security", "rotate-ca", "--http", c.Nodes[0].HTTP, "--ca", saved, "--cert", oldCertificate, "--save-ca", saved))
	newCA, err := os.ReadFile(saved)
	harness.Must(t, err)
	oldConnections("an open connection with the old certificate", false)
	newCertificate := rotateIssue(c, "anna", "new")
	for _, n := range c.Nodes[:2] {
		rotateExpect(t, "the new files", n, rotateTLS(t, string(newCA), newCertificate), true)
		rotateExpect(t, "the old certificate", n, rotateTLS(t, oldCA+string(newCA), oldCertificate), false)
	}
	for _, command := range [][]string{
		{"doctor", "--http", c.Nodes[0].HTTP}, {"topic", "list", "--bootstrap", c.Nodes[0].Kafka}, {"zk", "ls", "/", "--servers", c.Nodes[0].ZooKeeper},
	} {
		_, err := c.Nodes[0].TryCLI("", append(command, "--ca", saved, "--cert", oldCertificate)...)
		if t.Log(err); err == nil || !strings.Contains(err.Error(), "is from a CA that") {
			t.Errorf("%s does not name the replaced CA as the cause", command[0])
		}
	}
}

// A node that stalls for a few seconds, as a busy machine does, is not mistaken for an offline node.
func TestSecurityCommandsWaitForStalledNodes(t *testing.T) {
	c := rotateCluster(t, 3)
	for _, command := range []string{"security rotate-ca", "security disable", "security enable --yes", "cluster evict 2"} {
		stalled := c.Nodes[2].PID()
		harness.Must(t, syscall.Kill(stalled, syscall.SIGSTOP))
		harness.Eventually(t, "node 3 is reported as unreachable", func() error {
			if out, _ := c.Nodes[0].TryCLI("", "doctor"); !strings.Contains(out, "2 of 3 voters") {
				return errors.New(out)
			}
			return nil
		})
		time.AfterFunc(time.Second, func() { _ = syscall.Kill(stalled, syscall.SIGCONT) })
		if out := c.CLI(strings.Fields(command)...); strings.Contains(out, "offline") {
			t.Errorf("%s:\n%s", command, out)
		}
	}
}

// An overlap survives a power cut of all nodes. A node that misses the end of the overlap never
// presents the old CA to a Kafka client after its restart, which a Java client would treat as fatal.
func TestRotateCAWithOfflineNodes(t *testing.T) {
	c := rotateCluster(t, 3)
	oldCertificate := rotateIssue(c, "anna", "old")
	c.CLI("security", "rotate-ca", "--overlap")
	both, newCertificate := c.CLI("cluster", "ca"), rotateIssue(c, "anna", "new")
	c.Kill()
	c.Start(c.Nodes[:2]...)
	if got := c.CLI("cluster", "ca"); got != both {
		t.Fatalf("after a power cut, cluster ca prints:\n%s", got)
	}
	if reported := c.CLI("security", "rotate-ca", "--finish"); !strings.Contains(reported, "Node 3 is offline") {
		t.Errorf("rotate-ca printed:\n%s", reported)
	}
	newCA, late := c.CLI("cluster", "ca"), c.Nodes[2]
	harness.Must(t, late.Spawn())
	harness.Promptly(t, 100*time.Millisecond, "node 3 completes a handshake", func() error {
		conn, err := (&tls.Dialer{Config: rotateTLS(t, newCA, newCertificate)}).DialContext(harness.Context(t), "tcp", late.Kafka)
		if wrong := (*tls.CertificateVerificationError)(nil); errors.As(err, &wrong) {
			t.Fatalf("node 3 presented a certificate of the old CA: %v", err)
		}
		if err == nil {
			conn.Close()
		}
		return err
	})
	rotateExpect(t, "the new files", late, rotateTLS(t, newCA, newCertificate), true)
	rotateExpect(t, "the old certificate", late, rotateTLS(t, both, oldCertificate), false)
}

// A rotation replaces a CA that a release without rotations has created.
func TestRotateCAAfterAnUpgrade(t *testing.T) {
	released := harness.ReleasedBinary(t, "1fd5b15")
	c := startCluster(t, harness.Config{Nodes: 3, Binary: released})
	releasedCLI := func(input string, args ...string) (out string) {
		harness.Eventually(t, strings.Join(args, " "), func() (err error) {
			out, err = harness.Run(c.Nodes[0].Command(harness.Context(t), released, args...), input)
			return err
		})
		return out
	}
	releasedCLI(harness.Password+"\n", "user", "create", "anna", "--role", "admin")
	oldCA := releasedCLI("", "cluster", "ca")
	c.Kill(c.Nodes...)
	for _, n := range c.Nodes {
		n.Use(harness.Binary(t))
	}
	c.Start()
	harness.Eventually(t, "all nodes are online", func() error { return rotateInSync(c) })
	if c.CLI("cluster", "ca") != oldCA {
		t.Fatal("the upgrade has changed the CA")
	}
	c.CLI("security", "rotate-ca")
	if c.CLI("cluster", "ca") == oldCA {
		t.Error("the CA is unchanged")
	}
}

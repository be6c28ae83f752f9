//go:build security

package security

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
	"cairn/test/harness"
)

// policyAttempt is how long a client tries before it counts as refused.
const policyAttempt = 2 * time.Second

// policyMetadata sends one Metadata request to a single broker, without retries.
func policyMetadata(address string, opts ...kgo.Opt) error {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address), kgo.RequestRetries(0))...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*policyAttempt)
	defer cancel()
	_, err = client.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
	return err
}

// policyZooKeeper connects a ZooKeeper client, over TLS if the configuration is not nil.
func policyZooKeeper(secure *tls.Config, addresses ...string) (*zk.Conn, error) {
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		if secure == nil {
			return net.DialTimeout(network, address, timeout)
		}
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, secure)
	}
	conn, _, err := zk.Connect(addresses, 10*time.Second, zk.WithDialer(dial), zk.WithLogger(log.New(io.Discard, "", 0)))
	return conn, err
}

// policyListZnodes lists the root znode with a new ZooKeeper client.
func policyListZnodes(address string, secure *tls.Config) error {
	conn, err := policyZooKeeper(secure, address)
	if err != nil {
		return err
	}
	defer func() { go conn.Close() }() // Close waits a second for a server that refuses the client
	done := make(chan error, 1)
	go func() {
		_, _, err := conn.Children("/")
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(policyAttempt):
		return errors.New("no response")
	}
}

// policyExchange sends bytes to a port, and returns what arrives until the server closes the
// connection or policyAttempt has passed.
func policyExchange(address, request string) string {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(policyAttempt))
	io.WriteString(conn, request)
	response, _ := io.ReadAll(conn)
	return string(response)
}

// policyRefusesAnonymous fails the test if a node serves an anonymous Kafka or ZooKeeper client.
func policyRefusesAnonymous(t *testing.T, n *harness.Node) {
	t.Helper()
	if policyMetadata(n.Kafka) == nil {
		t.Errorf("%s serves an anonymous Kafka client", n.Kafka)
	}
	if policyListZnodes(n.ZooKeeper, nil) == nil {
		t.Errorf("%s serves an anonymous ZooKeeper client", n.ZooKeeper)
	}
}

// policyFails fails the test unless a command has failed with a message that contains the text.
func policyFails(t *testing.T, text string) func(string, error) {
	return func(out string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("want an error with %q, got %v\n%s", text, err, out)
		}
	}
}

// policyRefused returns what `cairn security enable --dry-run` lists, one client per line.
func policyRefused(c *cluster) string {
	var change api.SecurityChange
	harness.Must(c.t, json.Unmarshal([]byte(c.CLI("security", "enable", "--dry-run", "--json")), &change))
	var lines string
	for _, r := range change.Refused {
		lines += fmt.Sprintf("%s %s %s: %s\n", r.Service, r.ClientID, r.User, r.Reason)
	}
	return lines
}

// policyCertificate returns a TLS configuration with a new client certificate of a user.
func policyCertificate(c *cluster, user string) *tls.Config {
	c.CLI("user", "certificate", user)
	file := c.Dir + "/" + user + ".pem"
	pair, err := tls.LoadX509KeyPair(file, file)
	harness.Must(c.t, err)
	secure := harness.Trusting(c.t, c.CLI("cluster", "ca"))
	secure.Certificates = []tls.Certificate{pair}
	return secure
}

package node

import (
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/timetest"
)

// inBubble runs a test in virtual time. In real time, a busy machine causes elections and expired
// sessions that a test of several nodes does not expect.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// The goroutines of closed clients may still sleep, and must end before the bubble does.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
}

// httpClient works inside and outside a bubble. It keeps no connection for another test.
func httpClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: timetest.DialContext, DisableKeepAlives: true}}
}

// kafkaDialer lets a Kafka client work inside and outside a bubble.
var kafkaDialer = kgo.Dialer(timetest.DialContext)

// dialZooKeeper returns a client that works inside and outside a bubble.
func dialZooKeeper(addresses []string, sessionTimeout time.Duration) (*zk.Conn, <-chan zk.Event, error) {
	dial := func(network, address string, _ time.Duration) (net.Conn, error) {
		return timetest.Dial(network, address)
	}
	return zk.Connect(addresses, sessionTimeout, zk.WithDialer(dial), zk.WithLogInfo(false))
}

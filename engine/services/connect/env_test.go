package connect

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type brokenConn struct {
	net.Conn
	err error
}

func (c brokenConn) Read([]byte) (int, error)    { return 0, c.err }
func (c brokenConn) Write(b []byte) (int, error) { return len(b), nil }

func TestAStoppingNodeCausesRetriableErrors(t *testing.T) {
	for _, cause := range []error{io.EOF, io.ErrClosedPipe, errors.New("the link is down")} {
		r := &Runtime{cfg: Config{NodeID: 1}, deps: Deps{Kafka: &Kafka{Dial: func(uint64) (net.Conn, error) {
			near, _ := net.Pipe()
			return brokenConn{near, cause}, nil
		}}}}
		clients := r.newClients("test")
		client, err := clients.open(kgo.SeedBrokers("node-2:1"), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := client.Request(t.Context(), kmsg.NewPtrMetadataRequest()); !kgo.IsRetryableBrokerErr(err) {
			t.Errorf("after %q, kgo does not retry: %v", cause, err)
		}
		clients.close()
	}
}

package kafkaserver

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"cairn/engine/base/limits"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lines is a log that tests read while it is written.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) { l.mu.Lock(); defer l.mu.Unlock(); return l.b.Write(p) }
func (l *lines) String() string              { l.mu.Lock(); defer l.mu.Unlock(); return l.b.String() }

func withLog(l *lines) rigOption {
	return func(c *rigConfig) { c.log = slog.New(slog.NewTextHandler(l, nil)) } // the usual level: info
}

// What a client runs into is in the log, with who it is; a thousand times the same are a few lines.
func TestWhyAClientWasDisconnected(t *testing.T) {
	var log lines
	r := newRig(t, withLog(&log))
	r.topic("t", 1)
	unknown := kmsg.NewPtrShareAcknowledgeRequest()
	tooOld := kmsg.NewPtrFetchRequest()
	long := make([]byte, 12)
	long[0] = 0x7f
	for _, x := range []struct {
		frame func(c *client) []byte
		want  []string
	}{
		{func(c *client) []byte { return c.frame(0, unknown) }, []string{"ShareAcknowledge", "client_id=rig", `software="librdkafka 1.0"`}},
		{func(c *client) []byte { return c.frame(2, tooOld) }, []string{"Fetch version 2; this node supports versions 4 to 18"}},
		{func(*client) []byte { return long }, []string{"2130706432 bytes", fmt.Sprintf("on this node is %d bytes", r.limits.FrameBytesMax)}},
		{func(*client) []byte { return []byte("GET / HTTP/1.1\r\n\r\n") }, []string{"HTTP"}},
		{func(c *client) []byte { return c.frame(9, produceRequest("gone", 0, 0, batchOf(nil, "v"))) }, []string{"acks=0 are lost", "UNKNOWN_TOPIC_OR_PARTITION"}},
	} {
		c := r.dial()
		versions := kmsg.NewPtrApiVersionsRequest()
		versions.ClientSoftwareName, versions.ClientSoftwareVersion = "librdkafka", "1.0"
		query(c, 3, versions, kmsg.NewPtrApiVersionsResponse())
		c.write(x.frame(c))
		if !c.closedByServer() {
			t.Fatalf("%v: still connected", x.want)
		}
		for _, want := range x.want {
			r.wait(want+" in the log", func() bool { return strings.Contains(log.String(), want) })
		}
	}
	before := strings.Count(log.String(), "\n")
	for range 1000 {
		c := r.dial()
		c.write(c.frame(0, unknown))
		c.closedByServer()
		_ = c.conn.Close()
	}
	r.wait("a thousand", func() bool { return strings.Contains(log.String(), "times=1000") })
	if n := strings.Count(log.String(), "\n") - before; n > 4 {
		t.Errorf("%d lines for a thousand refusals", n)
	}
}

// Connections that there is no room for are told of in the same way.
func TestRefusedConnectionsAreInTheLog(t *testing.T) {
	var log lines
	r := newRig(t, withLog(&log), withLimits(func(l *limits.Kafka) { l.ConnectionsMax = 1 }))
	r.dial()
	r.wait("the first connection", func() bool { return r.open.Load() == 1 })
	for range 100 {
		nc, err := net.Dial("tcp", r.address)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(nc)
		_ = nc.Close()
	}
	r.wait("a hundred", func() bool { return strings.Contains(log.String(), "times=100") })
	if n := strings.Count(log.String(), "Kafka connection refused"); n != 3 {
		t.Errorf("%d lines: %s", n, log.String())
	}
}

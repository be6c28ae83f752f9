package mqttclient

import (
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"
)

func TestASlowMessageArrivesAndASilentBrokerIsLeft(t *testing.T) {
	eachVersion(t, func(t *testing.T, v Version) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		go func() {
			for part := range slices.Chunk(append(connack(v), publishFrame(v, 1, "t", nil, make([]byte, 900))...), 10) {
				time.Sleep(time.Second)
				_, _ = far.Write(part)
			}
		}()
		cfg := testConfig(v)
		cfg.KeepAlive = 5 * time.Second
		c, err := Connect(t.Context(), near, cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if <-c.Done(); len(c.Deliveries()) != 1 || !errors.Is(c.Err(), errSilent) {
			t.Errorf("%d messages, then %v", len(c.Deliveries()), c.Err())
		}
	})
}

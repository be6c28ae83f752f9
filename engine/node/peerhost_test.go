package node

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/engine/broker"
	"cairn/platform/loopback"
)

// A server's own line in zoo.cfg may say 0.0.0.0. Clients of the other brokers are told the host
// that those have for it.
func TestClientsOfOthersAreToldAHost(t *testing.T) {
	t.Parallel()
	s := newServers(t, 3)
	for id, cfg := range s.configs {
		address, err := loopback.Address()
		if err != nil {
			t.Fatal(err)
		}
		_, port, _ := net.SplitHostPort(address)
		cfg.Kafka = &broker.OperatorSettings{Listen: "0.0.0.0:" + port}
		own := *cfg.Ensemble
		own.Servers.Servers = append(own.Servers.Servers[:0:0], own.Servers.Servers...)
		own.Servers.Servers[id-1].Host = "0.0.0.0"
		cfg.Ensemble = &own
		s.configs[id] = cfg
	}
	for id := uint64(1); id <= 3; id++ {
		s.open(id)
	}
	for id := uint64(1); id <= 3; id++ {
		s.ready(id)
	}
	admin := kadm.NewClient(s.kafka())
	s.eventually("all three brokers are told at 127.0.0.1", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		brokers, err := admin.ListBrokers(ctx)
		hosts := 0
		for _, b := range brokers {
			if b.Host == "0.0.0.0" {
				t.Fatalf("told %+v", brokers)
			}
			if b.Host == "127.0.0.1" {
				hosts++
			}
		}
		return err == nil && hosts == 3
	})
}

package node_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"cairn/engine/control/floor"
	"cairn/engine/link"
	"cairn/engine/node"
	"cairn/engine/node/nodetest"
)

// release5 responds to every request as release 5 does to a request for its clock.
type release5 struct{ link.Handler }

func (release5) HandleRequest(uint64, []byte) []byte {
	return []byte(`{"server":2,"clock":"2027-01-05T10:00:00Z","cluster_time":"2027-01-05T10:00:00Z"}`)
}

func TestNothingIsWrittenBesideAnOlderNode(t *testing.T) {
	older, err := link.New(
		link.Config{NodeID: 2, Cluster: "test", Listen: "127.0.0.1:0", MessageBytesMax: 1, StreamBytesMax: 1, QueueBytesMax: 1, QueueMax: 1},
		link.Deps{Listen: net.Listen})
	if err != nil {
		t.Fatal(err)
	}
	defer older.Close()
	older.Handle(link.Raft, release5{})
	if err := older.Listener().Open(); err != nil {
		t.Fatal(err)
	}
	older.Start()

	c := nodetest.New(t, t.TempDir(), 3, nil)
	defer c.Close()
	cfg, deps := c.Config(1)
	cfg.Ensemble.Peers[2] = []string{older.Listener().Address().String()}
	n, err := node.Open(cfg, deps)
	if err == nil {
		defer n.Close()
	}
	if refusal, ok := errors.AsType[*floor.OlderError](err); !ok || refusal.Node != 2 {
		t.Errorf("got %v, want a refusal that names node 2", err)
	}
	if _, err := os.Stat(cfg.Data); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the data directory was created: %v", err)
	}
}

func TestNodesOfThisReleasePassTheFloor(t *testing.T) {
	c := nodetest.New(t, t.TempDir(), 2, func(_ int, cfg *node.Config, _ *node.Deps) { cfg.Kafka = nil })
	defer c.Close()
	c.Start(t)
	c.Stop(t, 1)
	if err := os.Remove(filepath.Join(c.Data(1), floor.FileName)); err != nil {
		t.Fatal(err)
	}
	c.Open(t, 1)
}

//go:build site

package site

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

var longTime = flag.Duration("site.long", 0, "after a rolling upgrade, measure the resources of small nodes for this long")

const (
	longMemoryBytes = 128 << 20
	longDiskBytes   = 8 << 30
	longRoundTime   = 6 * time.Second
	// The default source does not record a topic that begins with $.
	cameraTopic = "$camera"
	frameBytes  = 192 << 10
	znodeBytes  = 384 << 10
)

// Small nodes with default settings are upgraded under load, get the new services, and then level off.
func TestLong(t *testing.T) {
	if *longTime <= 0 {
		t.Skip("this test runs with -site.long 1h")
	}
	s := newSite(t, harness.Config{Binary: harness.ReleasedBinary(t, harness.PreviousRelease), MemoryBytes: longMemoryBytes, DiskBytes: longDiskBytes, DiskInFile: true})
	s.round = longRoundTime
	s.open()
	s.underLoad(func() {
		s.keepCheckpoint()
		s.rollingRestart(func(n *harness.Node) { n.Use(harness.Binary(t)) })
	})
	t.Logf("all nodes are upgraded from %s", harness.PreviousRelease)
	s.underLoad(func() {
		s.planServices()
		s.rollingRestart(func(*harness.Node) {})
		s.addServices()
		s.addCamera()
		s.addZnodeWriter()
		s.registerAllSchemas()
	})
	t.Log("the services are on")

	s.underLoad(func() {
		console := s.openConsole(s.round)
		usage := s.watchUsage(*longTime)
		for _, complaint := range console.close() {
			t.Error(complaint)
		}
		usage.check(t)
	})
	s.finish()
	for _, n := range s.Nodes {
		if kills := n.OOMKills(); kills > 0 {
			t.Errorf("the kernel has killed %d processes of node %d", kills, n.ID)
		}
	}
}

// rollingRestart restarts each node in turn, with a round of inputs after each.
func (s *site) rollingRestart(prepare func(*harness.Node)) {
	for i, n := range s.Nodes {
		prepare(n)
		s.reconfigure(i)
		s.advance()
	}
}

// registerAllSchemas makes the load steady, so that any later growth of the registry is cairn's own.
func (s *site) registerAllSchemas() {
	for i := range schemaCount {
		harness.Eventually(s.t, "a schema", func() error {
			_, err := register(harness.Context(s.t), s.services.registries.site, "avro-value", fieldOf(i*readingsPerSchema))
			return err
		})
	}
}

// addZnodeWriter fills the in-memory raft log every two minutes. With the connectors' writes alone,
// that takes half an hour, during which the rising memory cannot be told from a leak.
func (s *site) addZnodeWriter() {
	data := make([]byte, znodeBytes)
	s.feeds[lockPath] = &feed{perRound: 1, send: func(_ context.Context, n int) (ledger.Entry, error) {
		_, err := s.lock.conn.Set(lockPath, data, -1)
		return ledger.Entry{ID: fmt.Sprint(n)}, err
	}}
}

// addCamera replaces a large retained message in each round. The meters alone would need many hours
// to make the MQTT server trim its log.
func (s *site) addCamera() {
	s.retry("acl", "allow", deviceUser, "write", "--mqtt", cameraTopic)
	camera, frame := &device{site: s, id: "camera"}, make([]byte, frameBytes)
	rand.NewChaCha8([32]byte{}).Read(frame)
	s.t.Cleanup(func() { s.stopFeeds(); camera.disconnect() })
	s.feeds[cameraTopic] = &feed{perRound: 1, send: func(ctx context.Context, n int) (ledger.Entry, error) {
		return ledger.Entry{ID: fmt.Sprint(n)}, camera.use(ctx, func() error {
			_, err := exchange[*packets.PubackPacket](camera, retainedMessage(cameraTopic, 1, n, frame))
			return err
		})
	}}
}

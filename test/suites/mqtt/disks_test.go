//go:build mqtt

package mqtt

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cairn/test/harness"
)

const faultyDiskBytes = 512 << 20

func TestClientsAndTheAddressLeaveAHungHub(t *testing.T) {
	l := newLANOf(t, harness.Config{Nodes: 3, DiskBytes: faultyDiskBytes, Flags: []string{"--disk-timeout", "4s"}})
	l.Start()
	hung := l.settle()
	only, direct := []string{floatingIP + ":1883"}, fmt.Sprint(subnet, hung.ID, ":1883")
	reader := newSubscriber(t, only[0], "reader", 2)
	keepConnected(t, only, reader.id, reader.serve)
	device := startPublisher(t, only, "device", 2)
	awaitProgress(t, device)
	idle := connect(t, direct, login{})

	hung.Disk.Freeze()
	_, err := idle.buffer.ReadByte()
	harness.Must(t, harness.Expect(err != nil && !os.IsTimeout(err), "the hung node keeps its client: %v", err))
	harness.Until(t, "the hung node to lose the address", func() bool { return !slices.Contains(l.holders(), hung) })
	awaitProgress(t, device)
	reader.awaitAll(t, device)
	if _, err := dial(direct, login{}); err == nil {
		t.Error("the hung node accepts a client")
	}

	hung.Disk.Thaw()
	awaitProgress(t, startPublisher(t, []string{direct}, "later", 1))
}

// Nothing is recorded, because a refused Kafka record would report the full disk too.
func TestAFullHubMovesWhileAReplicaHasSpace(t *testing.T) {
	c := startCluster(t, harness.Config{Nodes: 3, DiskBytes: faultyDiskBytes})
	harness.Eventually(t, "the source's deletion", func() error { return c.Any().API("DELETE", "/connectors/mqtt", nil, nil) })
	reader := newSubscriber(t, c.addresses[0], "reader", 2)
	device := startPublisher(t, c.addresses, "device", 2)
	awaitProgress(t, device)
	first := c.hub()
	harness.Until(t, "another hub", func() bool { keepFull(t, first); return c.hub() != first })
	awaitProgress(t, device)

	diagnosis := func(n *harness.Node) string { return fmt.Sprint(n.TryCLI("", "doctor", "--json")) }
	fillAll := func() *harness.Node {
		for _, n := range c.Nodes {
			keepFull(t, n)
		}
		return c.hub()
	}
	// A hub that kept moving would never stay for this long.
	hub, since := first, time.Now()
	harness.Until(t, "the hub to stay and report its disk", func() bool {
		if now := fillAll(); now != hub {
			t.Logf("the hub has moved to node %d", now.ID)
			hub, since = now, time.Now()
		}
		return time.Since(since) > 12*time.Second && strings.Contains(diagnosis(hub), fmt.Sprintf("QoS 1 and 2 because the disk of node %d is full", hub.ID))
	})

	for _, n := range c.Nodes {
		n.Disk.Free()
	}
	awaitProgress(t, device)
	harness.Until(t, "the finding to end", func() bool { return !strings.Contains(diagnosis(hub), "refuses QoS 1 and 2") })
	keepConnected(t, c.addresses, reader.id, reader.serve)
	reader.awaitAll(t, device)
}

// keepFull leaves a node the small pieces of its reserve that it releases. No hub can run without them.
func keepFull(t *testing.T, n *harness.Node) {
	var fs syscall.Statfs_t
	harness.Must(t, syscall.Statfs(n.Dir, &fs))
	if fs.Bavail*uint64(fs.Bsize) > 3<<20 {
		n.Disk.Fill()
	}
}

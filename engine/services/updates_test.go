package services_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	v1 "cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/node"
	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/status"
)

var imageKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func updateOf(t *testing.T, version string, size int, key ed25519.PrivateKey) []byte {
	var file bytes.Buffer
	kernel := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(kernel)
	if err := bundle.Write(&file, bundle.Manifest{Version: version, Board: "pi"}, []bundle.Source{{Name: "kernel", Content: bytes.NewReader(kernel)}}, key); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// flashedSite has three nodes whose machines verify updates, and roll back the version "bad".
type flashedSite struct {
	*cluster
	next      sync.Map // a node's status.Status after its next start
	reboots   chan int
	installed []int
}

func newFlashedSite(t *testing.T) *flashedSite {
	s := &flashedSite{reboots: make(chan int, 10)}
	s.cluster = newCluster(t, clusterOptions{Nodes: 3, Configure: func(id int, _ *node.Config, deps *node.Deps) {
		stored, _ := s.next.LoadOrStore(id, status.Status{Version: "first", Board: "pi", Kept: true})
		do := status.Operations{Status: func() status.Status { return stored.(status.Status) }, Update: func(file io.Reader) error {
			r, err := bundle.Open(file, bundle.Policy{Keys: []ed25519.PublicKey{imageKey.Public().(ed25519.PublicKey)}, Board: "pi", SizeMax: status.UpdateBytesMax})
			for err == nil {
				_, err = r.Next()
			}
			if err != io.EOF {
				return err
			}
			next := stored.(status.Status)
			if r.Manifest.Version == "bad" {
				next.Failure = &status.Failure{Version: "bad", Why: "no network"}
			} else {
				next.Version = r.Manifest.Version
			}
			s.next.Store(id, next)
			s.reboots <- id
			return nil
		}}
		deps.Appliance = &do
	}})
	return s
}

func (s *flashedSite) restart(id int) {
	s.stop(id)
	s.machines.Open(s.t, id)
}

// await reboots the machines that ask for it, until the upgrade's description has a text.
func (s *flashedSite) await(text string, installations int) {
	s.t.Helper()
	last := ""
	eventually(s.t, text, func() bool {
		select {
		case id := <-s.reboots:
			s.installed = append(s.installed, id)
			s.restart(id)
		case <-time.After(100 * time.Millisecond):
		}
		if now := fmt.Sprint(fetchJSON[v1.ClusterUpdate](s.owner(), "GET", "/cluster/update", nil)); now != last {
			last = now
			s.t.Log(now)
		}
		return strings.Contains(last, text)
	})
	if len(s.installed) != installations {
		s.t.Fatalf("the nodes %v have installed an update, want %d", s.installed, installations)
	}
}

func TestAClusterUpdatesItselfFromAnUpload(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newFlashedSite(t)
	start := func(through int, file []byte, window string) *result {
		f := fetchJSON[v1.UpdateFile](s.owner().on(through), "POST", "/cluster/update/files", file)
		return s.owner().on(through).do("PUT", "/cluster/update", v1.ClusterUpdateRequest{Files: []v1.UpdateFile{f}, Window: window})
	}
	_, otherKey, _ := ed25519.GenerateKey(nil)
	good, bad := updateOf(t, "good", 1<<20+1, imageKey), updateOf(t, "bad", 1000, imageKey)
	s.owner().do("POST", "/cluster/update/files", good[:5000]).want(400)
	start(1, updateOf(t, "forged", 3<<20, otherKey), "").want(204)
	s.await("not signed by a key", 0)
	later := time.Now().UTC().Add(3 * time.Hour)
	start(2, good, later.Format("15:04-")+later.Add(time.Hour).Format("15:04")+"Z").want(204)
	s.await("waits for the window", 0)
	start(3, bad, "").wantError(409, "update_running")
	start(2, good, "").want(204)
	s.await("runs version good on 3 nodes", 3)
	start(3, bad, "").want(204)
	s.await("rolled back to version good: no network", 4)
	eventually(t, "the files are deleted", func() bool { return must(filepath.Glob(filepath.Dir(s.data(1))+"/*/updates/[0-9a-f]*"))(t) == nil })
}

// cutListener counts what a server sends, and ends a connection in the middle of a response after
// each cutBytes.
type cutListener struct {
	net.Listener
	sent, cuts *atomic.Int64
}

const cutBytes = 1_650_000

type cutConn struct {
	net.Conn
	counters cutListener
}

func (l cutListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return cutConn{c, l}, err
}

func (c cutConn) Write(p []byte) (int, error) {
	if n := c.counters; n.sent.Add(int64(len(p)))/cutBytes > n.cuts.Load() && len(p) > 10<<10 {
		n.cuts.Add(1)
		c.Conn.Write(p[:len(p)/2])
		c.Close()
	}
	return c.Conn.Write(p)
}

func TestAnOrderedUpdateIsDownloadedOnce(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	var sent, cuts atomic.Int64
	s, centre := newFlashedSite(t), newCluster(t, clusterOptions{Configure: func(_ int, _ *node.Config, deps *node.Deps) {
		deps.Listen = func(network, address string) (net.Listener, error) {
			l, err := net.Listen(network, address)
			return cutListener{l, &sent, &cuts}, err
		}
	}})
	owner := centre.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	for name, settings := range map[string]map[string]string{fleet.TopicPrefix + "a": fleet.TopicSettings(), order.TopicPrefix + "a": order.TopicSettings(), order.BlobTopic: order.BlobSettings()} {
		must(0, kafkaadmin.CreateTopic(t.Context(), owner, kafkaadmin.NewTopic(name, 1, 1, settings), timeout, false))(t)
	}
	write := func(topic, key string, value []byte) {
		must(owner.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).First())(t)
	}
	secret, public, _ := order.NewKey()
	identity, recipient, _ := order.NewIdentity()
	s.owner().do("PUT", "/fleet/link", fields{"settings": fields{
		"site": "a", "interval": "2s", "bootstrap.servers": centre.node(1).Addresses()["kafka"].String(), order.KeysSetting: public, order.IdentitySetting: identity,
	}}).want(204)
	cluster := func() v1.ClusterStatus { return fetchJSON[v1.ClusterStatus](s.owner(), "GET", "/cluster", nil) }
	clusterID, offset := cluster().ID, int64(0)
	send := func(serial int64, file, atCentre []byte) {
		f := must(order.DescribeUpdate(bytes.NewReader(file)))(t)
		b := order.Blob{SHA256: f.SHA256, Bytes: int64(f.Bytes), Offset: offset}
		for chunk := range slices.Chunk(atCentre, order.ChunkBytes) {
			write(order.BlobTopic, b.ChunkKey((offset-b.Offset)*order.ChunkBytes), chunk)
			offset++
		}
		body := &order.Body{Update: &v1.ClusterUpdateRequest{Files: []v1.UpdateFile{f}}, Blobs: []order.Blob{b}}
		write(order.TopicPrefix+"a", order.Update, must(must(order.NewSigner(secret))(t).Seal(order.Header{Site: "a", ClusterID: clusterID, Kind: order.Update, Serial: serial}, body, recipient))(t))
	}

	good := updateOf(t, "good", 30<<20, imageKey)
	send(1, good, good)
	for _, after := range []int64{5, 10, 15} {
		eventually(t, "a part of the download", func() bool { return cuts.Load() >= after })
		s.restart(int(cluster().Leader))
	}
	s.await("runs version good on 3 nodes", 3)
	ratio := float64(sent.Load()) / float64(len(good))
	t.Logf("%.3f times the file, with %d cut connections and 3 new leaders", ratio, cuts.Load())
	if ratio > 1.1 || cuts.Load() < 20 {
		t.Error("want at most 1.1 times, with at least 20 cuts")
	}

	// Even a file with a valid signature is not installed in place of the ordered one.
	send(2, updateOf(t, "wanted", 1000, imageKey), updateOf(t, "unsafe", 1000, imageKey))
	s.await("does not have the expected SHA-256", 3)
	send(3, updateOf(t, "lost", 1000, imageKey), nil)
	s.await("the centre no longer has the file", 3)
}

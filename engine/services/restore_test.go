package services_test

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"filippo.io/age"
	"github.com/twmb/franz-go/pkg/kadm"

	v1 "cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/batch"
	"cairn/engine/node"
	"cairn/engine/services/mqtt/state"
	"cairn/engine/storage/backup/archive"
	"cairn/platform/vfs"
)

var restoreSeeds = flag.Uint64("restore.seeds", 0, "how many random clusters are restored; the default is 2 with -short, and otherwise 6")

// smallDisk is a file system whose device seems to have a given size.
type smallDisk struct {
	vfs.FS
	bytes uint64
}

func (d smallDisk) Usage(dir string) (vfs.Usage, error) {
	u, err := d.FS.Usage(dir)
	u.Total, u.Free = d.bytes, d.bytes
	return u, err
}

// siteOptions describes nodes with all services. The last node has the given memory and disk, and the
// others have plenty.
func siteOptions(nodes int, memory, diskBytes uint64) clusterOptions {
	return clusterOptions{Nodes: nodes, Configure: func(id int, cfg *node.Config, deps *node.Deps) {
		cfg.MQTT.Listen, cfg.SchemaRegistry, cfg.Limits = []string{"127.0.0.1:0"}, "127.0.0.1:0", limits.Derive(1<<30)
		if id == nodes {
			cfg.Limits, deps.FS = limits.Derive(memory), smallDisk{deps.FS, diskBytes}
		}
	}}
}

// contentOf describes everything in a backup that a restore must keep, by its name. It also returns
// the query that `cairn restore` would send.
func contentOf(t *testing.T, file []byte) (content map[string]string, query string) {
	t.Helper()
	in, content := must(archive.Open(bytes.NewReader(file), 1<<30))(t), map[string]string{}
	m := in.Manifest
	name := func(p archive.Partition) string { return fmt.Sprint(m.Topics[p.Topic].Name, "-", p.Index) }
	for kind, groups := range map[string][]archive.GroupOffsets{"group": m.Offsets, "share group": m.Shares} {
		for _, g := range groups {
			for _, o := range g.Offsets {
				content[fmt.Sprintf("%s %s in %s", kind, g.Group, name(o.Partition))] = fmt.Sprint(o.Offset, sha256.Sum256(o.Metadata))
			}
		}
	}
	for _, z := range m.State {
		switch {
		case strings.Contains(z.Path, "/restored/"): // the state of a task moves when it starts
		case strings.Contains(z.Path, "mqtt-retained"):
			for _, retained := range must(state.DecodeMessages(z.Data))(t) {
				content["retained "+retained.Topic] = fmt.Sprint(sha256.Sum256(retained.Payload))
			}
		case strings.Contains(z.Path, "connect"), strings.Contains(z.Path, "audit"): // a restore marks them
			content["znode "+z.Path] = ""
		default:
			content["znode "+z.Path] = string(z.Data)
		}
	}
	tree, _, err := dump.Read(in.Tree(), 0)
	must(tree, err)(t).Walk(func(n znode.Node) bool {
		content["znode "+n.Path] = fmt.Sprint(sha256.Sum256(n.Data), n.ACL)
		return true
	})
	var opener batch.Opener
	var total, batchMax int
	p, batches, err := in.Next()
	for ; err == nil; p, batches, err = in.Next() {
		for scan := batch.Scan(batches); scan.Next(); {
			h := scan.Header()
			total, batchMax = total+h.Size(), max(batchMax, h.Size())
			must(0, batch.Walk(h, must(opener.Records(h, scan.Bytes(), 1<<30))(t), func(r *batch.Record) error {
				content[fmt.Sprint("record ", name(p), " ", h.BaseOffset+int64(r.OffsetDelta))] = fmt.Sprint(r.Timestamp(h), r.Key, sha256.Sum256(r.Value))
				return nil
			}))(t)
		}
	}
	if err != io.EOF {
		t.Fatal(err)
	}
	for _, topic := range m.Topics {
		content["topic "+topic.Name] = fmt.Sprint(len(topic.Partitions), topic.Retention)
		if strings.HasPrefix(topic.Name, "topic-") || topic.Name == "wide" { // services append to others
			content["offsets of "+topic.Name] = fmt.Sprint(topic.Partitions)
		}
	}
	return content, fmt.Sprintf("?bytes=%d&batch_bytes_max=%d", total, batchMax)
}

// footprint returns what any change of a restore would alter: the cluster's content, the paths of its
// topics, and the number of the last restore of its znodes.
func (c *cluster) footprint() map[string]string {
	content, _ := contentOf(c.t, backupOf(c.owner()))
	must(0, metastore.New(c.node(1).Components(c.t).Ensemble).View(func(tree *znode.Tree) {
		content["restore"] = fmt.Sprint(tree.Restored())
		tree.Walk(znode.PathCairn, func(p string, _ []byte, stat jute.Stat) bool {
			if path.Base(path.Dir(p)) == "topics" {
				content[p] = fmt.Sprint(stat.Czxid)
			}
			return true
		})
	}))(c.t)
	return content
}

func (c *cluster) upload(path string, file []byte) *result {
	h := c.owner()
	h.keepAlive = true
	return h.do("POST", path, file)
}

func lacking(have, want map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if got, ok := have[name]; !ok || got != want[name] {
			names = append(names, name)
		}
	}
	return names
}

func TestRandomBackupsRestoreWholeOrChangeNothing(t *testing.T) {
	t.Parallel()
	seeds := *restoreSeeds
	if seeds == 0 && testing.Short() {
		seeds = 2
	} else if seeds == 0 {
		seeds = 6
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testRandomBackup(t, seed) })
	}
}

func testRandomBackup(t *testing.T, seed uint64) {
	random, excess := rand.New(rand.NewPCG(seed, 0)), excesses[seed%uint64(len(excesses))]
	nodes := func() int { return 1 + 2*random.IntN(int(min(seed/2, 1))+1) } // the first seeds are quick
	options := siteOptions(nodes(), 1<<30, 1<<40)
	options.Settings = map[string]string{"offset.metadata.max.bytes": "5000"}
	source := &randomSite{cluster: newCluster(t, options), random: random, excess: excess}
	source.fill()
	file := backupOf(source.owner())
	source.machines.Close()
	saved, query := contentOf(t, file)

	diskBytes := uint64(1 << 40)
	if excess == "records" {
		diskBytes = 25<<20 + random.Uint64N(25<<20)
	}
	options = siteOptions(nodes(), limits.MemoryMin, diskBytes)
	target := newCluster(t, options)
	awaitRecorded(target.owner())
	before := target.footprint()
	r := target.upload("/restore"+query, file)
	t.Logf("%d items with the excess %q, into %d nodes: status %d, %.300s", len(saved), excess, options.Nodes, r.Status, r.Body)
	if r.Status != http.StatusOK {
		after := target.footprint()
		if changed := slices.Concat(lacking(after, before), lacking(before, after)); changed != nil || !bytes.Contains(r.Body, []byte("nothing was changed")) {
			t.Fatalf("the failed restore has changed %.500s", fmt.Sprint(changed))
		}
		if excess == "" {
			t.Fatal("a backup within all limits was refused")
		}
		options = siteOptions(options.Nodes, 1<<30, 1<<40) // as the refusal advises
		options.Settings = map[string]string{"offset.metadata.max.bytes": "5000"}
		target.machines.Close()
		target = newCluster(t, options)
		target.upload("/restore"+query, file).want(http.StatusOK)
	}
	restored, _ := contentOf(t, backupOf(target.owner()))
	if names := lacking(restored, saved); names != nil {
		t.Fatalf("the restored cluster lacks %d items: %.1000s", len(names), fmt.Sprint(names))
	}
}

func TestRestoredTopicMustFitBesideTheLiveOnes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{Configure: func(_ int, _ *node.Config, deps *node.Deps) { deps.FS = smallDisk{deps.FS, 10 << 20} }})
	c.newTopic("live", 1, "compression.type=uncompressed")
	c.feed("live", slices.Repeat([]string{strings.Repeat("x", 1<<19)}, 6)...)
	file := backupOf(c.owner())
	c.upload("/restore/topic?topic=live&as=first", file).want(200)
	wantMessage(t, c.upload("/restore/topic?topic=live&as=second", file), 409, "conflict", "disk budget")
	c.owner().do("GET", "/topics/second", nil).want(404)
}

func TestRestoreSpreadsTopicsThatNoSingleDiskHolds(t *testing.T) {
	t.Parallel()
	source, names := newCluster(t, clusterOptions{}), []string{"a", "b", "c"}
	for _, name := range names {
		source.owner().do("POST", "/topics", fields{"name": name, "partition_count": 1, "replication_factor": 1, "settings": fields{"compression.type": "uncompressed"}}).want(201)
		source.feed(name, slices.Repeat([]string{strings.Repeat("x", 1<<19)}, 10)...)
	}
	c := newCluster(t, clusterOptions{Nodes: 3, Configure: func(_ int, _ *node.Config, deps *node.Deps) { deps.FS = smallDisk{deps.FS, 10 << 20} }})
	notes := string(c.upload("/restore", backupOf(source.owner())).want(200).Body)
	leaders := map[int32]bool{}
	for _, topic := range must(kadm.NewClient(c.kafka()).ListTopics(t.Context(), names...))(t) {
		leaders[topic.Partitions[0].Leader] = true
	}
	if len(leaders) != len(names) || !strings.Contains(notes, "placed by their sizes") {
		t.Errorf("the topics are on the nodes %v, with the notes %s", leaders, notes)
	}
}

func TestRestoredClusterIsSilentUntilResumed(t *testing.T) {
	t.Parallel()
	var pings, reports atomic.Int32
	heartbeat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { pings.Add(1) }))
	defer heartbeat.Close()
	centre := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer centre.Close()
	go func() {
		for conn, err := centre.Accept(); err == nil; conn, err = centre.Accept() {
			reports.Add(1)
			conn.Close()
		}
	}()
	source := newCluster(t, clusterOptions{})
	ping := fields{"config": fields{"ping.url": heartbeat.URL}}
	source.owner().do("PUT", "/notifications/heartbeat", ping).want(204)
	source.owner().do("PUT", "/notifications/other", ping).want(204)
	source.owner().do("PUT", "/fleet/link", fields{"settings": fields{"site": "shop7", "bootstrap.servers": centre.Addr().String()}}).want(204)
	file := backupOf(source.owner())
	source.machines.Close()

	h := newCluster(t, clusterOptions{}).owner()
	pinged, reported := pings.Load(), reports.Load()
	notes := string(h.do("POST", "/restore", file).want(200).Body)
	for _, text := range []string{notes, string(h.do("GET", "/doctor", nil).Body)} {
		if !strings.Contains(text, "cairn notify resume") || !strings.Contains(text, "cairn fleet resume") {
			t.Fatalf("no remedy in %s", text)
		}
	}
	h.do("DELETE", "/notifications/other", nil).want(204)
	h.do("PUT", "/notifications/other", fields{"config": fields{"url": heartbeat.URL + "/new"}}).want(204)
	if targets := fetchJSON[v1.Page[v1.NotificationTarget]](h, "GET", "/notifications", nil).Items; !targets[0].Paused || targets[1].Paused {
		t.Errorf("only the restored target is paused: %+v", targets)
	}
	if pings.Load() != pinged || reports.Load() != reported {
		t.Fatal("the restored cluster has pinged or reported")
	}
	h.do("POST", "/notifications/heartbeat/resume", nil).want(204)
	h.do("POST", "/fleet/link/resume", nil).want(204)
	eventually(t, "a ping and a report", func() bool { return pings.Load() > pinged && reports.Load() > reported })
}

func TestDownloadedBackupIsEncryptedWithItsPassphrase(t *testing.T) {
	t.Parallel()
	const header, passphrase = "X-Cairn-Passphrase", "100 % grüne Pferde"
	h := newCluster(t, clusterOptions{}).owner()
	h.do("POST", "/backup", nil).wantError(400, "invalid_request")
	h.with(header, url.PathEscape(passphrase)).do("POST", "/backup?unencrypted=true", nil).want(400)
	h.with(header, "short").do("POST", "/backup", nil).want(400)
	file := h.with(header, url.PathEscape(passphrase)).do("POST", "/backup", nil).want(200).Body
	content := must(age.Decrypt(bytes.NewReader(file), must(age.NewScryptIdentity(passphrase))(t)))(t)
	must(broker.VerifyBackup(content, func(float64) {}))(t)
}

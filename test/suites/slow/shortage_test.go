//go:build slow

package slow

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// wideTopic is a topic whose partitions all get one record in each round.
type wideTopic struct {
	t                  *testing.T
	client             *kgo.Client
	partitions, rounds int
}

func createWideTopic(t *testing.T, c *harness.Cluster, partitions int) *wideTopic {
	c.CLI("topic", "create", "wide", "--partitions", strconv.Itoa(partitions), "--replicas", strconv.Itoa(len(c.Nodes)), "--config", "segment.bytes=1048576")
	return &wideTopic{t: t, partitions: partitions, client: c.Kafka(
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ConsumeTopics("wide"), kgo.AlwaysRetryEOF(),
		kgo.RequestTimeoutOverhead(3*time.Second), // a node without descriptors leaves new connections waiting
	)}
}

// send waits until each record of a new round is acknowledged, and read once.
func (w *wideTopic) send(bytes int) {
	w.t.Helper()
	ctx := harness.Context(w.t)
	sent := kgo.AbortingFirstErrPromise(w.client)
	for p := range w.partitions {
		w.client.Produce(ctx, &kgo.Record{Topic: "wide", Partition: int32(p), Value: make([]byte, bytes)}, sent.Promise())
	}
	for left := w.partitions; left > 0; {
		for _, r := range w.client.PollFetches(ctx).Records() {
			if left--; r.Offset != int64(w.rounds) {
				w.t.Fatalf("round %d has written offset %d of partition %d", w.rounds, r.Offset, r.Partition)
			}
		}
		if ctx.Err() != nil {
			w.t.Fatalf("%d partitions lack the record of round %d", left, w.rounds)
		}
	}
	harness.Must(w.t, sent.Err())
	w.rounds++
}

// awaitHarmlessAdvice waits until doctor says something, and fails if it suggests a loss of data.
func awaitHarmlessAdvice(t *testing.T, n *harness.Node, want string) {
	t.Helper()
	harness.Eventually(t, fmt.Sprintf("%q from the doctor of node %d", want, n.ID), func() error {
		text, err := doctorReport(n)
		if strings.Contains(string(text), "topic recover") {
			t.Fatalf("doctor suggests a destructive command: %s", text)
		}
		if err == nil && !strings.Contains(string(text), want) {
			err = errors.New(string(text))
		}
		return err
	})
}

// doctorReport does not use Node.Get, which gives up while doctor still waits for another node.
func doctorReport(n *harness.Node) ([]byte, error) {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + n.HTTP + "/doctor")
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

func TestFewDescriptors(t *testing.T) {
	for _, cfg := range []harness.Config{{Nodes: 1, Descriptors: 256}, {Nodes: 1, Descriptors: 1024}, {Nodes: 3, Descriptors: 256}} {
		t.Run(fmt.Sprintf("%dx%d", cfg.Nodes, cfg.Descriptors), func(t *testing.T) {
			cfg.DiskBytes = 4 << 30
			c := harness.StartCluster(t, cfg)
			w := createWideTopic(t, c, 1000)
			w.send(100)
			for _, n := range c.Nodes {
				for range cfg.Descriptors {
					conn, err := net.Dial("tcp", n.Kafka)
					harness.Must(t, err)
					defer conn.Close()
				}
				awaitHarmlessAdvice(t, n, "limit/open_files")
			}
			w.send(100)
			awaitHarmlessAdvice(t, c.Nodes[0], "partitions-in-sync")
			c.CutPower()
			c.Start()
			w.send(100)
		})
	}
}

func TestNoDescriptorAtAll(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{Nodes: 3, DiskBytes: 1 << 30})
	w, n := createWideTopic(t, c, 3), c.Nodes[0]
	c.CLI("topic", "create", "sole", "--partitions", "3", "--replicas", "1")
	w.send(600 << 10)
	release := n.ExhaustDescriptors()
	w.send(600 << 10) // rolls each segment, so the other nodes must take over
	awaitHarmlessAdvice(t, c.Nodes[1], "out of file descriptors")
	if text, err := doctorReport(c.Nodes[1]); err != nil || strings.Contains(string(text), "no leader") {
		t.Errorf("the node must keep leading its partition without another replica: %v %s", err, text)
	}
	release()
	awaitLogged(t, n, "wait for a resource.*file descriptors")
	awaitHarmlessAdvice(t, n, "partitions-in-sync")
	w.send(600 << 10)
	c.Stop()
}

// The raft log's library opens its segments itself.
func TestRaftLogWaitsForADescriptor(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{})
	n, data := c.Nodes[0], make([]byte, 500<<10)
	conn, _, err := zk.Connect([]string{n.ZooKeeper}, 40*time.Second, zk.WithLogInfo(false))
	harness.Must(t, err)
	defer conn.Close()
	_, err = conn.Create("/a", nil, 0, zk.WorldACL(zk.PermAll))
	harness.Must(t, err)
	const writes = 40
	release, written := n.ExhaustDescriptors(), make(chan error, writes)
	go func() {
		for version := range int32(writes) {
			_, err := conn.Set("/a", data, version)
			written <- err
		}
	}()
	awaitLogged(t, n, "wait for a resource")
	release()
	for range writes {
		harness.Must(t, <-written)
	}
	c.Restart()
	harness.Eventually(t, "the last version", func() error {
		_, stat, err := conn.Exists("/a")
		if err == nil && stat.Version != writes {
			t.Fatalf("the version is %d", stat.Version)
		}
		return err
	})
}

func awaitLogged(t *testing.T, n *harness.Node, pattern string) {
	t.Helper()
	harness.Eventually(t, pattern, func() error {
		if log, _ := os.ReadFile(n.Log); !regexp.MustCompile(pattern).Match(log) {
			return errors.New("the log has no such line")
		}
		return nil
	})
}

// takeInodes creates files until the disk has no inode left.
func takeInodes(t *testing.T, n *harness.Node) (release func()) {
	dir := filepath.Join(n.Dir, "inodes")
	err := os.Mkdir(dir, 0o700)
	for i := 0; err == nil; i++ {
		err = os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), nil, 0o600)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return func() { harness.Must(t, os.RemoveAll(dir)) }
}

func TestNoInodes(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{DiskBytes: 512 << 20})
	n := c.Nodes[0]
	release := takeInodes(t, n)
	w := createWideTopic(t, c, 20)
	awaitHarmlessAdvice(t, n, "partitions-waiting")
	awaitHarmlessAdvice(t, n, "out of inodes")
	release()
	w.send(100)

	c.Stop()
	harness.Must(t, os.RemoveAll(n.Data())) // a first start has no ballast to release
	release = takeInodes(t, n)
	harness.Must(t, n.Spawn())
	awaitLogged(t, n, "waiting for inodes")
	release()
	harness.Must(t, n.Ready(harness.Context(t)))
}

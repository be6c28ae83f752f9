//go:build console

package console

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

var benchmark = flag.Bool("console.benchmark", false, "measure the pages and a search on a large cluster; needs 6 GB of disk space")

const (
	largeTopic   = "large"
	largeRecords = 5_000_000
	recordBytes  = 1000
	manyTopics   = 1000
	manyGroups   = 100
	manyZnodes   = 100_000
	// standalone is the node that is no member, and so has nothing else to do.
	standalone = members + 1
)

// startBenchmark starts the cluster of a benchmark. The benchmarks print the figures of
// docs/reference/measurements.md, and fail only if they cannot measure them.
func startBenchmark(t *testing.T) *cluster {
	if !*benchmark {
		t.Skip("needs -console.benchmark")
	}
	return startCluster(t)
}

func TestBenchmarkPages(t *testing.T) {
	c := startBenchmark(t)
	c.produceLargeTopic()
	// Searches come before the other data, because a large heap has free space that would hide them.
	c.measureSearch("the whole topic without a match", "search=nowhere&order=newest", 0)
	c.measureSearch("two values of 1 MB", "search=needle&order=newest&from_time=-10m", 2)
	c.createTopicsAndGroups()
	c.createZnodes()
	t.Log("measuring the pages")
	runBrowser(c, "^benchmark$")
}

func (c *cluster) client(id int, options ...kgo.Opt) *kgo.Client {
	client, err := c.kafka(id, options...)
	harness.Must(c.t, err)
	return client
}

// produceLargeTopic produces a day of uncompressed JSON records, with one partition on each node. Two
// recent values have 1 MB, and many characters that JSON escapes.
func (c *cluster) produceLargeTopic() {
	ctx := c.t.Context()
	client := c.client(1, kgo.DefaultProduceTopic(largeTopic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(time.Second), kgo.MaxBufferedRecords(30_000))
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(ctx, members, 1, nil, largeTopic)
	harness.Must(c.t, err)
	var failure atomic.Pointer[error]
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			failure.Store(new(err))
		}
	}
	padding, first := strings.Repeat("x", recordBytes), time.Now().Add(-24*time.Hour)
	for i := range largeRecords {
		value := fmt.Appendf(make([]byte, 0, recordBytes), `{"seq":%d,"temperature":%d,"padding":"`, i, i/5000%100)
		value = append(append(value, padding[:recordBytes-len(value)-2]...), `"}`...)
		if i == largeRecords-1000 || i == largeRecords-1500 {
			value = []byte("[" + strings.Repeat(`{"a":"bcdefg"},`, 66_000) + `"needle"]`)
		}
		at := first.Add(24 * time.Hour / largeRecords * time.Duration(i))
		client.Produce(ctx, &kgo.Record{Partition: int32(i % members), Timestamp: at, Value: value}, done)
	}
	harness.Must(c.t, client.Flush(ctx))
	if err := failure.Load(); err != nil {
		harness.Must(c.t, *err)
	}
}

// measureSearch reports how much a search adds to the anonymous memory of a restarted node 1. Unlike the
// console, it neither pauses nor truncates values.
func (c *cluster) measureSearch(name, query string, matches int) {
	harness.Must(c.t, errors.Join(c.Nodes[0].Stop(harness.Timeout), c.start(1), c.awaitWhole()))
	harness.Eventually(c.t, "the topic is readable", func() error {
		return c.call(1, "GET", "/topics/"+largeTopic+"/records?to_offset=0", nil, nil)
	})
	before := c.procValue(1, "status", "RssAnon")
	peak, stop := before, make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		for tick := time.Tick(2 * time.Millisecond); ; {
			select {
			case <-tick:
				peak = max(peak, c.procValue(1, "status", "RssAnon"))
			case <-stop:
				return
			}
		}
	})
	found, scanned, after := 0, int64(0), ""
	for {
		var page struct {
			Items   []struct{}
			Next    string
			Scanned int64 `json:"scanned_bytes,string"`
		}
		harness.Must(c.t, c.call(1, "GET", "/topics/"+largeTopic+"/records?"+query+after, nil, &page))
		if found, scanned, after = found+len(page.Items), scanned+page.Scanned, "&after="+page.Next; page.Next == "" {
			break
		}
	}
	close(stop)
	watching.Wait()
	if found != matches {
		c.t.Fatalf("the search found %d records instead of %d", found, matches)
	}
	c.t.Logf("search, %s: scanned %d MB, and added %.1f MB to %.1f MB", name, scanned/1e6, float64(peak-before)*1024/1e6, float64(before)*1024/1e6)
}

// procValue returns a number from one of a node's files in /proc, or 0.
func (c *cluster) procValue(id int, file, name string) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", c.Nodes[id-1].PID(), file))
	_, rest, _ := strings.Cut(string(text), "\n"+name+":")
	var n int64
	_, _ = fmt.Sscan(rest, &n)
	return n
}

func (c *cluster) createTopicsAndGroups() {
	admin := kadm.NewClient(c.client(1))
	admin.SetTimeoutMillis(int32(harness.Timeout.Milliseconds()))
	for first := 0; first < manyTopics; first += 100 {
		var names []string
		for i := range 100 {
			names = append(names, "topic-"+strconv.Itoa(first+i))
		}
		created, err := admin.CreateTopics(c.t.Context(), 1, members, nil, names...)
		harness.Must(c.t, errors.Join(err, created.Error()))
	}
	c.createGroups(admin, manyGroups, largeTopic, members)
	harness.Eventually(c.t, "all topics have leaders", func() error {
		var page struct{ Items []struct{ Records *string } }
		err := c.call(1, "GET", "/topics?limit=1000&filter=topic-", nil, &page)
		for _, t := range page.Items {
			if t.Records == nil {
				return errors.New("a topic has no offsets")
			}
		}
		return err
	})
}

func (c *cluster) createGroups(admin *kadm.Client, count int, topic string, partitions int32) {
	for i := range count {
		var offsets kadm.Offsets
		for p := range partitions {
			offsets.AddOffset(topic, p, int64(i), -1)
		}
		harness.Eventually(c.t, "a group commits", func() error { return admin.CommitAllOffsets(c.t.Context(), "group-"+strconv.Itoa(i), offsets) })
	}
}

func (c *cluster) createZnodes() {
	conn, _, err := zk.Connect([]string{c.Nodes[0].ZooKeeper}, time.Minute, zk.WithLogInfo(false))
	harness.Must(c.t, err)
	defer conn.Close()
	open := zk.WorldACL(zk.PermAll)
	_, err = conn.Create("/many", nil, 0, open)
	harness.Must(c.t, err)
	for first := 0; first < manyZnodes; first += 1000 {
		var creates []any
		for i := range 1000 {
			creates = append(creates, &zk.CreateRequest{Path: fmt.Sprintf("/many/child-%06d", first+i), Data: []byte("data"), Acl: open})
		}
		_, err = conn.Multi(creates...)
		harness.Must(c.t, err)
	}
}

// TestBenchmarkHistory gives the standalone node more groups than its lag history tracks, and reports
// what that otherwise idle node writes and computes in two minutes.
func TestBenchmarkHistory(t *testing.T) {
	c := startBenchmark(t)
	harness.Must(c.t, c.start(standalone))
	client := c.client(standalone)
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "read")
	harness.Must(c.t, err)
	c.createGroups(admin, 1100, "read", 1)
	client.Close()
	usage := func() (written, cpu int64) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.Nodes[standalone-1].PID()))
		harness.Must(c.t, err)
		for _, ticks := range strings.Fields(string(text))[13:15] { // utime and stime, in hundredths of a second
			n, _ := strconv.ParseInt(ticks, 10, 64)
			cpu += n
		}
		return c.procValue(standalone, "io", "write_bytes"), cpu
	}
	const period = 2 * time.Minute
	time.Sleep(time.Minute) // until the node has written its checkpoints
	writtenBefore, cpuBefore := usage()
	time.Sleep(period)
	written, cpu := usage()
	t.Logf("wrote %d bytes in %v (%d before), with %.2f %% of a CPU", written-writtenBefore, period, writtenBefore, float64(cpu-cpuBefore)/period.Seconds())
}

//go:build site

package site

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cairn/test/bench/measure"
	"cairn/test/harness"
)

var (
	wearInterval = flag.Duration("site.wear.interval", 0, "the commit.interval of the transforms and the linger.ms of the uplink, if not the defaults")
	wearLife     = flag.Int("site.wear.life", 5, "the cairn.flash.life.years of the site")
	wearMount    = flag.String("site.wear.mount", "commit=600", "the options of ext4; the default is that of the disk images")
	wearReadings = flag.Int("site.wear", 0, "measure the bytes written during this many readings, at one a second")
)

const (
	// wearGoal is the goal for a node of a site with a target life, in GB a day. wearLimit is the multiple
	// of a plain producer's bytes above which the test fails.
	wearGoal, wearLimit = 2.0, 8
	// wearWarmUp is the number of readings before the measurement. They start the commit journals, and
	// outlast the first checkpoint of each log.
	wearWarmUp = 30
)

// The rows of the report that come from the devices. The others are the nodes' metrics.
const deviceBytes, deviceFlushes = "device bytes", "device flushes"

var wearMetrics = []string{
	"cairn_journal_written_bytes_total", "cairn_journal_commits_total", "cairn_journal_entries_total", "cairn_transaction_appends_total",
	"cairn_raftlog_appended_bytes_total", "cairn_raftlog_flushes_total", "cairn_syncer_flushes_total", "cairn_log_checkpoints_total",
}

// One reading a second passes MQTT, two transforms and the uplink, with a syslog line and an audited
// event every 10 s. Meanwhile, a second cluster gets one record a second from a plain producer.
func TestWear(t *testing.T) {
	if *wearReadings <= 0 {
		t.Skip("this benchmark runs with -site.wear 120")
	}
	s := startSite(t, false, "")
	s.manage("pause", "hook")
	s.retry("broker", "alter", "--config", fmt.Sprint("cairn.flash.life.years=", *wearLife))
	if *wearInterval > 0 {
		s.retry("transform", "alter", "clean", "--commit-interval", wearInterval.String())
		s.retry("transform", "alter", "windows", "--commit-interval", wearInterval.String())
		s.retry("connect", "alter", "cloud", fmt.Sprint("linger.ms=", wearInterval.Milliseconds()))
	}
	s.openConsole(5 * time.Second)
	plain := &site{t: t, Cluster: harness.StartCluster(t, harness.Config{Name: "plain", Nodes: nodeCount, Secure: true, DiskBytes: diskBytes})}
	plain.CLI("topic", "create", "raw", "--replicas", "3", "--partitions", "2")
	for _, n := range slices.Concat(s.Nodes, plain.Nodes) {
		n.Disk.Remount(*wearMount)
	}
	producer := &feed{send: plain.newProducer("raw").numbers(64)}
	load := func(readings int) {
		tick := time.Tick(time.Second)
		for n := range readings {
			due := []*feed{s.feeds["raw"], producer}
			if n%10 == 0 {
				due = append(due, s.feeds["syslog"], s.feeds["events"])
			}
			for _, f := range due {
				harness.Must(t, f.sendWith(f.send))
			}
			<-tick
		}
	}
	load(wearWarmUp)
	siteBefore, plainBefore := s.writes(), plain.writes()
	load(*wearReadings)
	siteAfter, plainAfter := s.writes(), plain.writes()

	each := func(after, before map[string]float64, row string) float64 {
		return (after[row] - before[row]) / float64(*wearReadings*nodeCount)
	}
	report := fmt.Sprintf("%-36s %10s %10s\n", "per node and reading", "site", "plain")
	for _, row := range append([]string{deviceBytes, deviceFlushes}, wearMetrics...) {
		report += fmt.Sprintf("%-36s %10.2f %10.2f\n", row, each(siteAfter, siteBefore, row), each(plainAfter, plainBefore, row))
	}
	ratio := each(siteAfter, siteBefore, deviceBytes) / each(plainAfter, plainBefore, deviceBytes)
	t.Logf("a node writes %.2f GB a day, %.2f times what a plain producer does; the goal is %v GB\n%s",
		each(siteAfter, siteBefore, deviceBytes)*86400/1e9, ratio, wearGoal, report)
	if ratio > wearLimit {
		t.Errorf("the ratio exceeds its limit of %v", wearLimit)
	}
	s.manage("resume", "hook")
	s.finish()
}

// writes writes back the page cache, and returns the sums of the nodes' counters.
func (s *site) writes() map[string]float64 {
	sums := map[string]float64{}
	for _, n := range s.Nodes {
		n.Disk.Sync()
		device, err := measure.DeviceOf(n.Dir)
		harness.Must(s.t, err)
		bytes, bytesErr := device.Written()
		flushes, flushesErr := device.Flushes()
		harness.Must(s.t, bytesErr, flushesErr)
		sums[deviceBytes] += float64(bytes)
		sums[deviceFlushes] += float64(flushes)
		for name, value := range s.metrics(n) {
			sums[name] += value
		}
	}
	return sums
}

// metrics returns a node's metrics, summed over their labels.
func (s *site) metrics(n *harness.Node) map[string]float64 {
	response, err := n.Request(http.MethodGet, "/metrics", "", nil)
	harness.Must(s.t, err)
	metrics, err := io.ReadAll(response.Body)
	harness.Must(s.t, err, response.Body.Close())
	sums := map[string]float64{}
	for line := range strings.Lines(string(metrics)) {
		if fields := strings.Fields(line); len(fields) >= 2 {
			name, _, _ := strings.Cut(fields[0], "{")
			value, _ := strconv.ParseFloat(fields[len(fields)-1], 64) // comments have no value
			sums[name] += value
		}
	}
	return sums
}

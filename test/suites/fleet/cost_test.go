//go:build fleet

package fleet

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/test/budget"
	"cairn/test/harness"
)

const interval = fleet.IntervalDefault

var (
	siteCount    = flag.Int("fleet.sites", 1000, "the number of simulated sites")
	rounds       = flag.Int("fleet.rounds", 6, "the intervals for which the simulated sites report; with enough of them, one must be found silent")
	siteInterval = flag.Duration("fleet.interval", interval/4, "the interval of the simulated sites; the limit on CPU usage needs that of real sites")
)

// numberAfter returns the number that follows a label in a file of /proc.
func numberAfter(t *testing.T, file, label string) (n int64) {
	text, err := os.ReadFile(file)
	_, rest, _ := strings.Cut(string(text), label)
	_, unparsed := fmt.Sscan(rest, &n)
	harness.Must(t, err, unparsed)
	return n
}

// TestIdleSite counts all packets of one interval. Commands use the Unix socket, so the suite's network
// carries nothing else.
func TestIdleSite(t *testing.T) {
	o := newOwner(startCentre(t, 1))
	site := o.site("shop7", harness.Config{DefaultClock: true}).Nodes[0]
	o.order("rotate", "shop7")
	o.order(o.push("[site]\nname = 'shop7'", "shop7")...)
	o.order(o.push("[fleet]\ninterval = '2m'\ntolerated.silence = '16h'", "shop7")...)
	site.Cluster.Restart() // the site reads its orders again
	site.CLI("fleet", "link")
	time.Sleep(interval / 12) // the traffic of the start ends
	files := func() string { return harness.Output(t, "", "find", site.Data(), site.Log, "-printf", "%p %s %T@\n") }
	traffic := numberAfter(t, "/proc/net/dev", "lo:")
	time.Sleep(interval * 2 / 3) // the writes of the node's start end, and the next report is still to come
	before := files()
	time.Sleep(interval / 3)
	traffic = numberAfter(t, "/proc/net/dev", "lo:") - traffic
	harness.Must(t, contains(get(t, site, "/metrics"), "cairn_fleet_reports_total 2\n"))
	monthMB := float64(traffic) * float64(31*24*time.Hour/interval) / 1e6
	t.Logf("%d bytes an interval, %.1f MB a month", traffic, monthMB)
	after := files()
	harness.Must(t, harness.Expect(monthMB <= budget.FleetMonthMB, "the budget is %d MB", budget.FleetMonthMB),
		harness.Expect(before == after, "the site's files have changed from\n%s\nto\n%s", before, after))
}

// sendReport sends what a healthy site does, as a single request.
func sendReport(ctx context.Context, leader kmsg.Requestor, topic string, id [16]byte) error {
	record := (&kmsg.Record{Value: fleet.Encode(api.FleetReport{
		ClusterID: "Y2Fpcm4tZmxlZXQtdGVzdA", Node: 1, Sender: "1x7c0k2m9q4zt", Quorum: true, IntervalSeconds: int32(*siteInterval / time.Second),
		Versions: []string{"3a362fa"}, Nodes: 3, NodesOnline: 3, DiskUsedPercent: 41, BacklogRecords: 120, BacklogBytes: 9000,
		BackupAgeSeconds: new(api.Int64(7200)), Notes: []string{"clock-unsynchronised"}, OrderSerial: new(api.Int64(9)),
		Orders: []api.FleetOrder{{Kind: order.Apply, Serial: 9, ID: "5f0c21d9a7b3", State: order.Kept}},
	})}).AppendTo(nil)[1:] // without its length
	batch := (&kmsg.RecordBatch{
		Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: append(binary.AppendVarint(nil, int64(len(record))), record...),
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.Topics = -1, []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func fetchOrders(ctx context.Context, leader kmsg.Requestor, topic kadm.TopicDetail) error {
	request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	request.MinBytes, request.MaxBytes, partition.PartitionMaxBytes = 1, order.BytesMax/2, order.BytesMax/2
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// simulate adds sites, and returns for each the function that reports. Each site has its own user and
// TLS connection, and has reported once.
func simulate(t *testing.T, c *centre, count int) (reports []func() error) {
	var names, settings []string
	for i := range count {
		names = append(names, fmt.Sprint("site", i))
	}
	for some := range slices.Chunk(names, 100) {
		settings = slices.AppendSeq(settings, strings.Lines(c.add(some...)))
	}
	topics, err := kadm.NewClient(c.Cluster.Kafka()).ListTopics(harness.Context(t))
	harness.Must(t, err)
	for i, name := range names {
		broker, topic := logIn(t, settings[i]).SeedBrokers()[0], topics[fleet.TopicPrefix+name]
		orders := topics[order.TopicPrefix+name]
		reports = append(reports, func() error {
			return errors.Join(sendReport(t.Context(), broker, topic.Topic, topic.ID), fetchOrders(t.Context(), broker, orders))
		})
		harness.Eventually(t, "the first report", reports[i])
	}
	return reports
}

// cpuTime returns the user and system time of a process.
func cpuTime(t *testing.T, pid int) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	harness.Must(t, err)
	var user, system int64
	_, err = fmt.Sscan(strings.Join(strings.Fields(string(text))[13:15], " "), &user, &system)
	harness.Must(t, err)
	return time.Duration(10*(user+system)) * time.Millisecond
}

// TestManySites spreads the reports evenly, so that no two share a flush. The centre's doctor and
// metrics are read four times and twice per interval.
func TestManySites(t *testing.T) {
	period := *siteInterval
	c := newOwner(startCentre(t, 1)).centre
	reports := simulate(t, c, *siteCount+1)
	silent := fmt.Sprint("site/site", *siteCount) // it has just sent its only report
	began, cpu := time.Now(), cpuTime(t, c.PID())
	t.Logf("adding the sites and their logins took %v of CPU time", cpu)
	done := make(chan error, 1)
	go func() {
		var err error
		for i := range *rounds * *siteCount {
			time.Sleep(time.Until(began.Add(time.Duration(i+1) * period / time.Duration(*siteCount))))
			err = errors.Join(err, reports[i%*siteCount]())
		}
		done <- err
	}()
	var found time.Duration
	for at := period / 8; at < time.Duration(*rounds)*period; at += period / 4 {
		time.Sleep(time.Until(began.Add(at)))
		if hasFinding(t, c.Node, "bad fleet-site-silent "+silent) == nil && found == 0 {
			found = time.Since(began)
		}
		if at%(period/2) > period/4 {
			get(t, c.Node, "/metrics")
		}
	}
	harness.Must(t, <-done)
	share := float64(cpuTime(t, c.PID())-cpu) / float64(time.Since(began))
	out, _ := c.run("fleet", "status", "--json")
	peakMB := numberAfter(t, fmt.Sprintf("/proc/%d/status", c.PID()), "VmHWM:") << 10 / 1e6
	t.Logf("%d sites: at most %d MB resident, %.2f %% of a core", *siteCount, peakMB, 100*share)
	harness.Must(t, harness.Expect(strings.Count(out, `"state":"ok"`) >= *siteCount, "not all sites are ok: %.1000s", out),
		harness.Expect(peakMB <= budget.FleetCentreMB, "the budget is %d MB", budget.FleetCentreMB),
		harness.Expect(share <= budget.FleetCentreCPU || !budget.Enforced() || period < interval, "the budget is %v of a core", budget.FleetCentreCPU))
	// The centre has the same time to notice the missed reports, whatever their interval.
	silenceMax := budget.FleetSilenceMax - fleet.MissedMax*(interval-period)
	if time.Duration(*rounds)*period > silenceMax {
		t.Logf("the silent site was found after %v", found.Round(time.Second))
		harness.Must(t, harness.Expect(found > 0 && found <= silenceMax, "the budget is %v", silenceMax))
	}
}

//go:build site

package site

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/measure"
	"cairn/test/harness"
	"cairn/test/site/trend"
)

const (
	// sampleInterval does not divide the round time, so samples fall on all phases of a round.
	sampleInterval = 4700 * time.Millisecond
	// reports is how often a run prints its samples, and counts the keys of compacted topics.
	reports = 16
	// shortAge replaces the segment age and the retention of internal topics.
	shortAge = 5 * time.Minute

	// The growth in half of a run that counts as noise.
	memoryNoiseKiB, heapNoiseKiB    = 4096, 2048
	descriptorNoise, goroutineNoise = 4, 8
	keyNoise                        = 8

	// A compacted log has its active segment, and less than one more. The MQTT server keeps two
	// checkpoint intervals of one segment each, and a part of a segment at each end.
	segmentsMax, mqttSegmentsMax = 2, 4
)

// usage is the samples of a long run.
type usage struct {
	duration time.Duration
	series   map[string]*series
}

// series is either a gauge with its noise, or a log's size with its ceiling.
type series struct {
	samples        []float64
	noise, ceiling float64
}

// add takes the kind of the series, which begins with its first sample.
func (u usage) add(name string, value float64, kind series) {
	if u.series[name] == nil {
		u.series[name] = &kind
	}
	u.series[name].samples = append(u.series[name].samples, value)
}

// watchUsage samples the nodes for a time.
func (s *site) watchUsage(duration time.Duration) usage {
	u, began, cpu, tick := usage{duration, map[string]*series{}}, time.Now(), s.cpuTime(), time.Tick(sampleInterval)
	for report := range reports {
		internal := s.internalTopics()
		s.shortenAges(internal)
		var latest []string
		for ; latest == nil || time.Since(began) < duration/reports*time.Duration(report+1); <-tick {
			latest = nil
			for _, n := range s.Nodes {
				latest = append(latest, s.sampleNode(u, n))
			}
			s.sampleLogs(u, internal)
		}
		s.sampleKeys(u, internal)
		s.t.Logf("%4.0f s: %s", time.Since(began).Seconds(), strings.Join(latest, " | "))
	}
	s.t.Logf("the nodes, the center and the test have used %.2f cores", float64(s.cpuTime()-cpu)/float64(time.Since(began)))
	return u
}

func (s *site) cpuTime() (sum time.Duration) {
	for _, pid := range []int{os.Getpid(), s.center.Any().PID()} {
		used, err := measure.CPU(pid)
		harness.Must(s.t, err)
		sum += used
	}
	for _, n := range s.Nodes {
		sum += n.CPUTime()
	}
	return sum
}

// sampleNode returns a summary. The memory includes the child processes of transforms.
func (s *site) sampleNode(u usage, n *harness.Node) (summary string) {
	harness.Must(s.t, harness.Expect(n.Running(), "node %d has ended, with %d kills for lack of memory", n.ID, n.OOMKills()))
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID()))
	harness.Must(s.t, err)
	metrics := s.metrics(n)
	add := func(name string, value, noise float64) {
		harness.Must(s.t, harness.Expect(value > 0, "node %d has no figure for %s", n.ID, name))
		u.add(fmt.Sprintf("%s, node %d", name, n.ID), value, series{noise: noise})
		summary += fmt.Sprintf(" %.0f %s", value, name)
	}
	add("KiB anonymous", float64(n.AnonymousBytes()>>10), memoryNoiseKiB)
	add("KiB heap", metrics["go_memstats_heap_alloc_bytes"]/1024, heapNoiseKiB)
	add("descriptors", float64(len(open)), descriptorNoise)
	add("goroutines", metrics["go_goroutines"], goroutineNoise)
	return summary[1:]
}

// internalTopics returns the settings of the topics that cairn has created for itself.
func (s *site) internalTopics() map[string]map[string]string {
	all := map[string]map[string]string{}
	partitions, _ := filepath.Glob(filepath.Join(s.Nodes[0].Data(), "topics", "*-0"))
	for _, dir := range partitions {
		topic := strings.TrimSuffix(filepath.Base(dir), "-0")
		if _, own := s.topics[topic]; !own {
			all[topic] = map[string]string{}
		}
	}
	harness.Must(s.t, harness.Expect(all[mqttLog] != nil, "the internal topics are %v", all))
	harness.Eventually(s.t, "the settings of internal topics", func() error {
		described, err := kadm.NewClient(s.local).DescribeTopicConfigs(harness.Context(s.t), slices.Collect(maps.Keys(all))...)
		for _, topic := range described {
			err = errors.Join(err, topic.Err)
			for _, c := range topic.Configs {
				all[topic.Name][c.Key] = c.MaybeValue()
			}
		}
		return err
	})
	return all
}

// shortenAges makes the internal topics do in minutes what they otherwise do after a day or a week:
// roll their segments, and drop tombstones, markers and old checkpoints.
func (s *site) shortenAges(topics map[string]map[string]string) {
	age := strconv.FormatInt(shortAge.Milliseconds(), 10)
	for topic, settings := range topics {
		retention := "delete.retention.ms"
		if topic == "cairn-audit" {
			retention = "retention.ms"
		} else if settings["cleanup.policy"] != "compact" {
			continue
		}
		if settings["segment.ms"] == age {
			continue
		}
		admin := kadm.NewClient(s.Kafka(kgo.ClientID("__admin_client"))) // only this client ID may alter protected topics
		harness.Eventually(s.t, "the new settings of "+topic, func() error {
			changes := []kadm.AlterConfig{{Name: "segment.ms", Value: &age}, {Name: retention, Value: &age}}
			altered, err := admin.AlterTopicConfigs(harness.Context(s.t), changes, topic)
			if err != nil {
				return err
			}
			return altered[0].Err
		})
		admin.Close()
	}
}

// sampleLogs takes the size of each partition's largest replica.
func (s *site) sampleLogs(u usage, topics map[string]map[string]string) {
	for topic, settings := range topics {
		segmentBytes, err := strconv.ParseFloat(settings["segment.bytes"], 64)
		harness.Must(s.t, err)
		ceiling := segmentsMax * segmentBytes
		if topic == mqttLog {
			ceiling = mqttSegmentsMax * segmentBytes
		}
		largest := map[string]int64{}
		for _, n := range s.Nodes {
			files, _ := filepath.Glob(filepath.Join(n.Data(), "topics", topic+"-*", "*.log"))
			sizes := map[string]int64{}
			for _, file := range files {
				if info, err := os.Stat(file); err == nil { // the node may have deleted it
					partition := filepath.Base(filepath.Dir(file))
					sizes[partition] += info.Size()
					largest[partition] = max(largest[partition], sizes[partition])
				}
			}
		}
		for partition, bytes := range largest {
			u.add("KiB of "+partition, float64(bytes)/1024, series{ceiling: ceiling / 1024})
		}
	}
}

// sampleKeys counts the keys that compaction would keep. That shows a leak long before the first
// segment is full.
func (s *site) sampleKeys(u usage, topics map[string]map[string]string) {
	for topic, settings := range topics {
		if settings["cleanup.policy"] != "compact" {
			continue
		}
		harness.Eventually(s.t, "the keys of "+topic, func() error {
			records, err := harness.Records(harness.Context(s.t), s.local, topic)
			if err != nil {
				return err
			}
			live := map[string]bool{}
			for _, r := range records {
				if live[string(r.Key)] = true; r.Value == nil {
					delete(live, string(r.Key))
				}
			}
			u.add("keys of "+topic, float64(len(live)), series{noise: keyNoise})
			return nil
		})
	}
}

// check prints the series. One that the run was too short for is reported as a skipped test.
func (u usage) check(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(u.series)) {
		v := u.series[name]
		peak := slices.Max(v.samples)
		if peak == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Logf("%s: medians %.0f, peak %.0f", name, trend.Medians(v.samples, reports), peak)
			verdict := trend.OfGauge(v.samples, v.noise)
			if v.ceiling > 0 {
				verdict = trend.OfLog(v.samples, v.ceiling)
			}
			hourly := (v.samples[len(v.samples)-1] - v.samples[0]) / u.duration.Hours()
			switch verdict {
			case trend.Grows:
				t.Errorf("it does not level off, and has grown by %.0f an hour", hourly)
			case trend.Undecided:
				t.Skipf("the run is too short: it grows by %.0f an hour, and may reach %.0f before it must shrink", hourly, v.ceiling)
			}
		})
	}
}

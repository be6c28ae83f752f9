package services_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	v1 "cairn/engine/api"
	"cairn/engine/node"
	"cairn/engine/services/httpapi/kafkaapi"
	"cairn/platform/vfs"
)

const hourMs = int64(3600_000)

var keepForever = map[string]string{"retention.ms": "-1", "segment.ms": "31536000000"}

// position identifies a record.
type position struct {
	Partition int32
	Offset    int64
}

func sortedPositions(list []position) string {
	return fmt.Sprint(slices.SortedFunc(slices.Values(list), func(a, b position) int {
		return int(a.Partition-b.Partition)<<20 + int(a.Offset-b.Offset)
	}))
}

// produceTimed produces a JSON record for each timestamp, and returns the stored records.
func produceTimed(t *testing.T, producer *kgo.Client, topic string, timestamps []int64) []*kgo.Record {
	t.Helper()
	list := make([]*kgo.Record, len(timestamps))
	for i, at := range timestamps {
		value := fmt.Appendf(nil, `{"machine":"press-%d","temp":%d.%d,"at":%d}`, i%12, 60+i*7%31, i%10, at)
		list[i] = &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%12), Value: value, Timestamp: time.UnixMilli(at)}
	}
	if err := producer.ProduceSync(t.Context(), list...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return list
}

func exportedPositions(h client, path string) (list []position) {
	for line := range bytes.Lines(h.retry("GET", path, nil).want(200).Body) {
		var p position
		if err := json.Unmarshal(line, &p); err != nil {
			h.c.t.Fatal(err)
		}
		list = append(list, p)
	}
	return list
}

func TestEveryReaderOfAPeriodEqualsAFullScan(t *testing.T) {
	c := openCluster(t)
	h, seeds := c.anonymous(), uint64(20)
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 0))
		name, topic := h.newTopic(1+r.Int32N(3), keepForever)
		codec := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression(), kgo.ZstdCompression()}[seed%3]
		first, timestamps := time.Now().UnixMilli()-100*hourMs, make([]int64, 10_000)
		for i := range timestamps {
			timestamps[i] = first + int64(i)*hourMs/100
			if r.IntN(1500) == 0 || (i/200 == 30 && i%2 == 0) { // stragglers, and an upload between live records
				timestamps[i] = []int64{first + r.Int64N(hourMs), 1, first + 101*hourMs}[r.IntN(3)]
			}
		}
		all := produceTimed(t, c.kafka(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(2000+r.Int32N(20_000))), name, timestamps)
		for _, from := range []int64{0, first, first + r.Int64N(100*hourMs), first + 100*hourMs + 1} {
			var inPeriod []position
			for _, record := range all {
				if at := record.Timestamp.UnixMilli(); at >= from && at < from+2*hourMs {
					inPeriod = append(inPeriod, position{record.Partition, record.Offset})
				}
			}
			checkPeriod(h, topic, fmt.Sprintf("from_time=%d&to_time=%d", from, from+2*hourMs), inPeriod)
		}
	}
}

func checkPeriod(h client, topic, times string, want []position) {
	got := map[string][]position{"export": exportedPositions(h, topic+"/export?"+times)}
	for _, route := range []string{"/records?order=oldest", "/records?order=newest", "/logs?order=oldest", "/logs?order=newest"} {
		got[route] = nil
		for page := (v1.LogPage{}); ; { // a page of records has these fields too
			page = fetchJSON[v1.LogPage](h, "GET", topic+route+"&limit=70&"+times+"&after="+page.Next, nil)
			for _, e := range page.Items {
				got[route] = append(got[route], position{e.Partition, int64(e.Offset)})
			}
			if page.Next == "" {
				break
			}
		}
	}
	for reader, list := range got {
		if sortedPositions(list) != sortedPositions(want) {
			h.c.t.Errorf("%s with %s has %d records, which are not the %d of a full scan", reader, times, len(list), len(want))
		}
	}
	for _, more := range []string{"", "&time_field=at"} {
		series, count := fetchJSON[kafkaapi.Series](h, "GET", topic+"/series?field=temp&exact=true&"+times+more, nil), 0
		for _, p := range series.Points {
			count += int(p.Count)
		}
		tooSmallForATime := more != "" && strings.HasPrefix(times, "from_time=0&")
		if (count != len(want) && !tooSmallForATime) || series.Sampled || series.Incomplete != "" {
			h.c.t.Errorf("the series with %s%s has %d of %d values: %+v", times, more, count, len(want), series.Incomplete)
		}
	}
}

func TestAPageSaysThatItsRecordsWereDeleted(t *testing.T) {
	h := openCluster(t).anonymous()
	for _, route := range []string{"/records?order=oldest", "/logs?order=oldest"} {
		topic := sortedBySensor(h)
		query := fmt.Sprintf("%s%s&limit=1&from_time=%d&to_time=%d", topic, route, firstTimestamp, firstTimestamp+4000)
		first := fetchJSON[v1.LogPage](h, "GET", query, nil)
		h.do("POST", topic+"/trim", `{"before_offset":"15"}`).want(200)
		second := fetchJSON[v1.LogPage](h, "GET", query+"&after="+first.Next, nil)
		if first.Incomplete != "" || !strings.Contains(second.Incomplete, "offsets 1 to 14") || second.Items[0].Offset != 20 {
			t.Errorf("%s: the pages are %+v and %+v", route, first, second)
		}
	}
}

// pageCounter is a file system that notes which pages of a topic's files are read. Its files have no
// descriptors, so the node cannot bypass it with sendfile or a mapping.
type pageCounter struct {
	vfs.FS
	topic string
	mu    sync.Mutex
	pages map[string]bool
}

type countedFile struct {
	vfs.File
	name    string
	counter *pageCounter
}

func (c *pageCounter) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := c.FS.Open(name, mode)
	if err != nil || !strings.Contains(name, c.topic) {
		return f, err
	}
	return countedFile{f, name, c}, nil
}

func (f countedFile) ReadAt(p []byte, position int64) (int, error) {
	n, err := f.File.ReadAt(p, position)
	f.counter.mu.Lock()
	defer f.counter.mu.Unlock()
	for page := position / 4096; n > 0 && page*4096 < position+int64(n); page++ {
		f.counter.pages[fmt.Sprint(f.name, page)] = true
	}
	return n, err
}

// take returns the bytes of the pages that were read since the last call.
func (c *pageCounter) take() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer clear(c.pages)
	return int64(len(c.pages)) * 4096
}

// thirtyDays returns a million timestamps in order. A late upload, of 400 records from the given hour, is
// spread between the records of a later day, and one early record is years ahead.
func thirtyDays(first, lateHour int64) []int64 {
	timestamps := make([]int64, 1_000_000)
	for i := range timestamps {
		timestamps[i] = first + int64(i)*720*hourMs/int64(len(timestamps))
	}
	for i := range int64(400) {
		timestamps[700_000+3*i] = lateHour + i*hourMs/400
	}
	timestamps[1000] = first + 50_000*hourMs
	return timestamps
}

func TestAnHourOfThirtyDaysReadsAtMostTwoPercent(t *testing.T) {
	skipIfShort(t)
	counter := &pageCounter{FS: vfs.OS(), topic: "/month", pages: map[string]bool{}}
	c := newCluster(t, clusterOptions{Configure: func(_ int, _ *node.Config, deps *node.Deps) { deps.FS = counter }})
	first := time.Now().UnixMilli() - 721*hourMs
	late := first + 200*hourMs
	timestamps := thirtyDays(first, late)
	topics := []struct {
		name       string
		partitions int32
		codec      kgo.CompressionCodec
	}{{"month", 1, kgo.NoCompression()}, {"month-snappy", 1, kgo.SnappyCompression()}, {"month-six", 6, kgo.NoCompression()}}
	for _, topic := range topics {
		settings := map[string]string{"retention.ms": "-1", "segment.ms": "31536000000000", "message.timestamp.after.max.ms": "31536000000000"}
		c.anonymous().do("POST", "/topics", kafkaapi.TopicCreation{Name: topic.name, PartitionCount: &topic.partitions, Settings: settings}).want(201)
		producer := c.kafka(kgo.ProducerBatchCompression(topic.codec), kgo.ProducerBatchMaxBytes(16<<10)) // Java's default size
		for part := range slices.Chunk(timestamps, 100_000) {
			produceTimed(t, producer, topic.name, part)
		}
	}
	measure := func(when string, from int64) {
		want := len(slices.DeleteFunc(slices.Clone(timestamps), func(at int64) bool { return at < from || at >= from+hourMs }))
		for _, topic := range topics {
			var size int64
			for p := range topic.partitions {
				size += must(vfs.OS().Stat(fmt.Sprintf("%s/topics/%s-%d/%020d.log", c.data(1), topic.name, p, 0)))(t).Size
			}
			counter.take()
			got := exportedPositions(c.anonymous(), fmt.Sprintf("/topics/%s/export?from_time=%d&to_time=%d", topic.name, from, from+hourMs))
			read := counter.take()
			t.Logf("%s, %s: %d records, %d of %d bytes, %.2f %%", topic.name, when, len(got), read, size, 100*float64(read)/float64(size))
			if len(got) != want || read == 0 || read > size/50 {
				t.Errorf("want %d records, and at most 2 %%", want)
			}
		}
	}
	measure("the hour of the late upload, at first", late)
	measure("an hour between the upload and its arrival", late+100*hourMs)
	c.stop(1)
	c.machines.Start(t)
	measure("the hour of the late upload, after a restart", late)
}

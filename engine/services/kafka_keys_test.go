package services_test

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	v1 "cairn/engine/api"
)

func prepareKeys(c *cluster) {
	c.owner().do("POST", "/topics", `{"name":"roles-keys","settings":{"cairn.key.index":"true"}}`)
	c.owner().retry("POST", "/topics/roles-keys/records", `{"records":[{"key":{"text":"k"},"value":{"text":"1"}}]}`).want(200)
}

func conditionalRecord(topic, key, id, after string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(id), Headers: []kgo.RecordHeader{
		{Key: "cairn-id", Value: []byte(id)}, {Key: "cairn-after", Value: []byte(after)},
	}}
}

func (h client) lastOf(path, query string) (last v1.KeyRecord) {
	h.c.t.Helper()
	h.retry("GET", path+"/key?"+query, nil).want(200).into(&last)
	return last
}

// historyOf follows the cursors of a key's history.
func (h client) historyOf(path, query string) (all []v1.Record, pages int) {
	h.c.t.Helper()
	for after := ""; ; {
		var page v1.KeyHistory
		h.retry("GET", path+"/key/history?"+query+after, nil).want(200).into(&page)
		if all, after, pages = append(all, page.Items...), "&after="+page.Next, pages+1; page.Next == "" {
			return all, pages
		}
	}
}

func TestConditionalAppendWithARealClient(t *testing.T) {
	c := openCluster(t)
	h := c.anonymous()
	topic, path := h.newTopic(3, map[string]string{"cairn.append": "conditional"})
	after := ""
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		client := c.kafka(kgo.ProducerBatchCompression(codec))
		first, second := fmt.Sprint(strings.Repeat("a", 500), i), fmt.Sprint("b", i)
		if err := client.ProduceSync(t.Context(), conditionalRecord(topic, "k", first, "stale")).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("codec %d, a stale record: %v", i, err)
		}
		if err := client.ProduceSync(t.Context(), conditionalRecord(topic, "k", first, after), conditionalRecord(topic, "k", second, first)).FirstErr(); err != nil {
			t.Fatalf("codec %d: %v", i, err)
		}
		if after = second; *h.lastOf(path, "key=k").Record.Value.Text != second {
			t.Fatalf("codec %d: the last record is not %s", i, second)
		}
	}
	r := h.do("POST", path+"/records", `{"records":[{"key":{"text":"k"},"value":{"text":"x"},
		"headers":[{"key":{"text":"cairn-id"},"value":{"text":"x"}},{"key":{"text":"cairn-after"},"value":{"text":"b0"}}]}]}`)
	if r.wantError(409, "policy_violation"); !strings.Contains(string(r.Body), "record 0: conditional append rejected: cairn-after is not the cairn-id of the key's last record, at offset 9") {
		t.Errorf("%s", r.Body)
	}
	if all, _ := h.historyOf(path, "key=k"); len(all) != 10 {
		t.Errorf("%d records, want 10", len(all))
	}
}

func TestKeyLookups(t *testing.T) {
	c := openCluster(t)
	h := c.anonymous()
	topic, path := h.newTopic(3, nil)
	client := c.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var all []*kgo.Record
	add := func(partition int32, key []byte, value string, second int64) {
		all = append(all, &kgo.Record{Topic: topic, Partition: partition, Key: key, Value: []byte(value), Timestamp: time.UnixMilli(firstTimestamp + 1000*second)})
	}
	for i, second := range []int64{10, 20, 90, 30, 40} { // one clock is ahead
		add(0, []byte("a/b c"), fmt.Sprint(i), second)
		for range 100 * i {
			add(0, nil, "filler", 0)
		}
	}
	add(1, []byte("spread"), "newer", 2)
	add(2, []byte("spread"), "older", 1)
	add(1, []byte{}, "empty", 0)
	add(1, []byte{0xfb, 0xff}, "binary", 0)
	add(1, []byte("gone"), "", 0)
	all[len(all)-1].Value = nil
	for i := range 5 {
		add(2, []byte("large"), fmt.Sprint(i, strings.Repeat("x", 400<<10)), 0)
	}
	if err := client.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	h.do("GET", path+"/key?key=spread", nil).wantError(409, "key_index_off")
	h.do("PATCH", path+"/settings", `{"set":{"cairn.key.index":"true"}}`).want(204)

	key := "key=" + url.QueryEscape("a/b c")
	at := func(second int64) string { return fmt.Sprint(key, "&at=", firstTimestamp+1000*second) }
	for query, want := range map[string]string{
		key: "4", at(39): "3", at(20): "1", "key=": "empty", "key=+/8=&base64=true": "binary", "key=-_8&base64=true": "binary",
		"key=spread": "newer", "key=spread&partition=2": "older",
	} {
		if got := h.lastOf(path, query); *got.Record.Value.Text != want || (query == "key=spread") != slices.Equal(got.OtherPartitions, []int32{2}) {
			t.Errorf("%s: got %s and %v, want %s", query, *got.Record.Value.Text, got.OtherPartitions, want)
		}
	}
	if got := h.lastOf(path, "key=gone"); got.Record.Value != nil {
		t.Errorf("a tombstone: %+v", got)
	}
	for query, want := range map[string]string{
		key: "0 1 2 3 4", key + "&limit=2": "0 1 2 3 4", key + "&limit=2&order=newest": "4 3 2 1 0", at(30): "0 1 3", "key=none": "",
		"key=spread&limit=1": "newer older", "key=spread&limit=1&order=newest": "older newer",
	} {
		if got, _ := h.historyOf(path, query); textValues(got) != want {
			t.Errorf("%s: got %q, want %q", query, textValues(got), want)
		}
	}
	for order, want := range map[string]string{"oldest": "01234", "newest": "43210"} {
		got := ""
		list, pages := h.historyOf(path, "key=large&order="+order)
		for _, r := range list {
			got += (*r.Value.Text)[:1]
		}
		if got != want || pages != 2 {
			t.Errorf("large records, %s first: %s in %d pages", order, got, pages)
		}
	}
	h.do("GET", path+"/key?"+at(9), nil).wantError(404, "key_not_found")
	h.do("GET", path+"/key?key=k&partition=3", nil).wantError(404, "unknown_topic_or_partition")
	for _, query := range []string{"/key", "/key?key=*&base64=true", "/key?key=k&at=noon", "/key/history?key=k&after=0.0.0"} {
		h.do("GET", path+query, nil).want(400)
	}
}

func TestKeyLookupsSeeOnlyCommittedRecords(t *testing.T) {
	skipIfShort(t)
	c := openCluster(t)
	h := c.anonymous()
	topic, path := h.newTopic(1, map[string]string{"cairn.key.index": "true", "cleanup.policy": "compact"})
	conditional, _ := h.newTopic(1, map[string]string{"cairn.append": "conditional"})
	client := c.kafka(kgo.TransactionalID(topic))
	produce := func(topic, id string) error {
		return errors.Join(client.BeginTransaction(), client.ProduceSync(t.Context(), conditionalRecord(topic, "k", id, "")).FirstErr())
	}
	err := errors.Join(
		produce(topic, "1"), client.EndTransaction(t.Context(), kgo.TryCommit),
		produce(topic, "aborted"), client.EndTransaction(t.Context(), kgo.TryAbort), produce(topic, "2"))
	if err != nil {
		t.Fatal(err)
	}
	h.do("GET", path+"/key/history?key=k", nil).want(409) // the last transaction is open
	if err := client.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	if got, _ := h.historyOf(path, "key=k"); textValues(got) != "1 2" {
		t.Errorf("the history is %q", textValues(got))
	}
	if err := produce(conditional, "1"); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a transaction on a conditional topic: %v", err)
	}
}

// Every node serves lookups, and a new leader goes on where the old one has stopped.
func TestKeysAfterFailover(t *testing.T) {
	skipIfShort(t)
	c := newCluster(t, clusterOptions{Nodes: 3})
	h := c.anonymous()
	h.retry("POST", "/topics", `{"name":"e","partition_count":3,"replication_factor":3,"settings":{"cairn.append":"conditional"}}`).want(201)
	client := c.kafka()
	round := func(id, after string, nodes int) {
		var all []*kgo.Record
		for i := range 20 {
			all = append(all, conditionalRecord("e", fmt.Sprint(i), id, after))
		}
		if err := client.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			if got := h.on(1+i%nodes).lastOf("/topics/e", fmt.Sprint("key=", i)); *got.Record.Value.Text != id {
				t.Fatalf("key %d: got %s, want %s", i, *got.Record.Value.Text, id)
			}
		}
	}
	round("1", "", 3)
	c.stop(3)
	round("2", "1", 2)
}

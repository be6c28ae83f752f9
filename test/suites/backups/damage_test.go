//go:build backups

package backups

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/minio/minio-go/v7"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func TestSkipDamaged(t *testing.T) {
	b, s, ctx := startBucket(t), startSite(t, harness.Config{}), harness.Context(t)
	s.createTopic("readings", 2)
	s.produce("readings", 2, 7000)
	s.CLI("zk", "create", "/recipe", "rye")
	s.schedule(b, "writer")
	s.awaitRun()
	s.pause()
	for object := range b.ListObjectsIter(ctx, "backups", minio.ListObjectsOptions{Recursive: true}) {
		if object.Size > 1<<20 {
			harness.Must(t, b.RemoveObject(ctx, "backups", object.Key, minio.RemoveObjectOptions{}))
			break
		}
	}
	empty := harness.StartCluster(t, harness.Config{Name: "empty"})
	wantRefusal(t, s.restore(empty), "topic readings, partition", "nothing was changed", "--skip-damaged")
	if _, err := s.asOwner(empty, "backup", "verify", b.url, "--identity", s.identity); !strings.Contains(fmt.Sprint(err), "Lost: topic readings, partition") {
		t.Errorf("verify: %v", err)
	}

	out, err := s.asOwner(empty, "restore", "--from", s.location, "--identity", s.identity, "--skip-damaged", "--json")
	var result struct {
		Lost []struct {
			Partition int32
			Offsets   []struct{ Start, End int64 }
		}
	}
	harness.Must(t, err, json.Unmarshal([]byte(out), &result))
	rest := read(t, s.client, "readings")
	for _, l := range result.Lost {
		for _, lost := range l.Offsets {
			rest = slices.DeleteFunc(rest, func(r *kgo.Record) bool {
				return r.Partition == l.Partition && r.Offset >= lost.Start && r.Offset < lost.End
			})
		}
	}
	if len(rest) == 0 || len(rest) == 7000 || !strings.Contains(empty.CLI("zk", "get", "/recipe"), "rye") {
		t.Fatalf("%d records are left: %s", len(rest), out)
	}
	wantRecords(t, read(t, empty.Kafka(), "readings"), rest)
	harness.Must(t, s.restore(s.Cluster, "--skip-damaged", "--topic", "readings", "--as", "copy"))
	wantRecords(t, read(t, s.client, "copy"), rest)
}

func TestIdleRun(t *testing.T) {
	const messages, bytesMax = 5000, 16_000
	address := harness.Address(t)
	b, s := startBucket(t), startSite(t, harness.Config{Flags: []string{"--mqtt-listen", address}})
	client := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + address))
	wait := func(token paho.Token) error {
		token.Wait()
		return token.Error()
	}
	harness.Eventually(t, "the MQTT server", func() error { return wait(client.Connect()) })
	defer client.Disconnect(0)
	for i := range messages {
		payload := make([]byte, 64)
		rand.Read(payload)
		if token := client.Publish(fmt.Sprint("plant/tag", i), 1, true, payload); i%100 == 99 {
			harness.Must(t, wait(token))
		}
	}
	s.schedule(b, "site")
	s.awaitRun()
	s.awaitRun()
	s.pause()

	var bytes, runs atomic.Int64
	b.interfere(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if r.Method == http.MethodPut && runs.Load() == 0 {
			bytes.Add(r.ContentLength)
			if strings.Contains(r.URL.Path, "/runs/") {
				runs.Add(1)
			}
		}
		forward.ServeHTTP(w, r)
	})
	s.resume()
	s.pause()
	if t.Logf("an idle run uploads %d bytes", bytes.Load()); bytes.Load() == 0 || bytes.Load() > bytesMax {
		t.Errorf("want at most %d bytes", bytesMax)
	}
	s.backup("prune", "--keep-last", "1")
	empty := harness.StartCluster(t, harness.Config{Name: "empty"})
	harness.Must(t, s.restore(empty))
	var page any
	harness.Must(t, empty.Any().API("GET", "/mqtt/retained?filter=plant/tag4999", nil, &page))
	if !strings.Contains(fmt.Sprint(page), "plant/tag4999") {
		t.Errorf("the restored cluster has %v", page)
	}
}

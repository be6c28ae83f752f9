//go:build backups

package backups

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/test/harness"
)

// The commands reach the bucket's host name through the test's proxy.
func TestVersionedBucketInHostName(t *testing.T) {
	b, s, ctx := startBucket(t), startSite(t, harness.Config{}), harness.Context(t)
	harness.Must(t, b.EnableVersioning(ctx, "backups"))
	s.createTopic("orders", 1)
	s.produce("orders", 1, 100)
	s.schedule(b, "owner")
	s.awaitRun()
	s.awaitRun()
	s.pause()
	s.location, s.proxy = "http://backups."+bucketDomain+"/shop7", strings.TrimSuffix(b.proxied, "/backups/shop7")
	if out := s.backup("prune", "--keep-last", "1"); !strings.Contains(out, "frees no space") || len(s.runs()) != 1 {
		t.Errorf("prune says %q, and leaves the runs %v", out, s.runs())
	}
	s.backup("verify")
	s.wantCopy("orders")
}

func TestTargetThatStoresNothing(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{})
	b.interfere(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if r.Method != http.MethodPut {
			forward.ServeHTTP(w, r)
		}
	})
	s.schedule(b, "owner")
	s.awaitFinding("backup-failed", "does not return it")
	b.interfere(nil)
	s.awaitRun()
}

func TestHangingTargetStopsNoFullBackup(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{})
	held := b.holdPut(t, 1, false)
	s.schedule(b, "site")
	held()
	s.CLI("backup", "--all", "--no-encryption", "--to", "site.cairn")
}

func TestRateLimit(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{})
	s.createTopic("readings", 1)
	s.produce("readings", 1, 500)
	began := time.Now()
	s.schedule(b, "site", "max.bytes.per.second=100KB", "request.timeout.ms=3s")
	if task := s.awaitRun(); time.Since(began) < 5*time.Second {
		t.Errorf("%d bytes took %v", task.Counters.NetworkBytes, time.Since(began))
	}
}

func TestPartitionWithoutLeader(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{Nodes: 3})
	_, err := kadm.NewClient(s.client).CreateTopic(harness.Context(t), 3, 1, nil, "scratch")
	harness.Must(t, err)
	s.createTopic("orders", 3)
	s.produce("scratch", 3, 30)
	s.schedule(b, "site")
	s.awaitRun()
	s.Stop(s.Nodes[2])
	s.produce("orders", 3, 30)
	s.awaitFinding("backup-incomplete", "topic scratch")
	incomplete := s.awaitRun().Details["last_run"]
	s.Start(s.Nodes[2])
	s.AwaitBrokers()
	for _, topic := range []string{"orders", "scratch"} {
		harness.Must(t, s.restore(s.Cluster, "--run", fmt.Sprint(incomplete), "--topic", topic, "--as", topic+"-copy"))
		wantRecords(t, read(t, s.client, topic+"-copy"), read(t, s.client, topic))
	}
	s.produce("scratch", 3, 30)
	s.awaitRun()
	s.wantCopy("scratch")
}

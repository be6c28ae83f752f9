//go:build backups

package backups

import (
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func (s *site) logBytes() (sum int64) {
	filepath.Walk(s.Any().Data(), func(name string, info os.FileInfo, err error) error {
		if err == nil && (strings.Contains(name, "/readings-") || strings.Contains(name, "/state-")) && strings.HasSuffix(name, ".log") {
			sum += info.Size()
		}
		return nil
	})
	return sum
}

// The topics refuse writes on a full disk, and get more than the disk holds while the target fails.
func TestUnreachableTarget(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{DiskBytes: 128 << 20})
	s.createTopic("readings", 1, "cairn.full=refuse", "retention.bytes=2000000", "segment.bytes=1048576", "file.delete.delay.ms=0")
	s.createTopic("state", 1, "cleanup.policy=compact", "delete.retention.ms=1", "segment.bytes=1048576", "file.delete.delay.ms=0")
	set := func(value []byte) {
		harness.Must(t, s.client.ProduceSync(harness.Context(t), &kgo.Record{Topic: "state", Key: []byte("deleted"), Value: value}).FirstErr())
	}
	set([]byte("in the first run"))
	s.schedule(b, "site", "request.timeout.ms=5s", "compaction.pause.max=3s")
	s.awaitRun()
	load := func() {
		for range 3 {
			s.produce("readings", 1, 12_000)
			s.produce("state", 1, 6000)
			harness.Eventually(t, "retention and compaction", func() error {
				size := s.logBytes()
				return harness.Expect(size > 0 && size < 8e6, "the logs have %d bytes", size)
			})
		}
	}

	b.interfere(func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) })
	s.awaitFinding("backup-failed", "")
	set(nil)
	load()
	b.interfere(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if r.Method == http.MethodPut {
			hang(w, r, nil)
		}
		forward.ServeHTTP(w, r)
	})
	s.awaitFinding("backup-failed", "compaction.pause.max")
	load()
	b.interfere(hang)
	s.awaitFinding("backup-failed", "did not complete within")
	load()
	state := read(t, s.client, "state")
	if slices.ContainsFunc(state, func(r *kgo.Record) bool { return string(r.Key) == "deleted" }) {
		t.Fatal("compaction has not removed the tombstone")
	}

	s.CLI("connect", "update", "offsite", "secret.access.key=wrong-secret", "request.timeout.ms=1m", "compaction.pause.max=1m", "interval=5s")
	b.interfere(nil)
	s.awaitFinding("backup-failed", "check the access key ID and the secret access key")
	if _, err := s.Any().TryCLI("", "connect", "test", "offsite"); err == nil {
		t.Error("the test passes with a wrong key")
	}
	s.CLI("connect", "update", "offsite", "secret.access.key="+secretKey)
	s.awaitFinding("backup-missed-records", "topic readings")
	s.CLI("connect", "test", "offsite")
	s.wantCopy("readings")
	harness.Must(t, s.restore(s.Cluster, "--topic", "state", "--as", "copy"))
	if got := table(read(t, s.client, "copy")); !maps.Equal(got, table(state)) {
		t.Errorf("the restored table differs, and has the keys %v", slices.Sorted(maps.Keys(got)))
	}
}

//go:build backups

package backups

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"cairn/test/harness"
)

func anonymousBytes(pid int) (bytes int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	fmt.Sscan(rest, &bytes)
	return bytes << 10
}

func peakDuring(pid int, work func()) int64 {
	done, result := make(chan struct{}), make(chan int64, 1)
	go func() {
		for peak, tick := int64(0), time.Tick(5*time.Millisecond); ; {
			select {
			case <-tick:
				peak = max(peak, anonymousBytes(pid))
			case <-done:
				result <- peak
				return
			}
		}
	}()
	work()
	close(done)
	return <-result
}

func TestIncrement(t *testing.T) {
	const newBytes, memoryMax = 100e6, 24e6
	b, s := startBucket(t), startSite(t, harness.Config{})
	s.createTopic("readings", 20)
	s.produce("readings", 20, 20_000)
	s.schedule(b, "writer")
	s.awaitRun()
	s.pause()
	s.produce("readings", 20, newBytes/1000)
	s.Stop() // so that the run cannot reuse the memory that producing has left
	s.Start()
	pid := s.Any().PID()
	before, traffic := anonymousBytes(pid), 0.0
	peak := peakDuring(pid, func() { traffic = float64(s.resume().Counters.NetworkBytes) })
	t.Logf("the traffic is %.4f times the new keys and values; anonymous memory rose from %.1f to %.1f MB", traffic/newBytes, float64(before)/1e6, float64(peak)/1e6)
	if traffic < newBytes || traffic > 1.1*newBytes || before == 0 || peak-before > memoryMax {
		t.Error("want 1 to 1.1 times the bytes, and at most 24 MB more memory")
	}
	t.Logf("a run without new records adds %v bytes", s.awaitRun().Details["last_bytes"])
	s.pause()
	s.wantCopy("readings")
}

func TestInterruptedRunContinues(t *testing.T) {
	b, s := startBucket(t), startSite(t, harness.Config{MemoryBytes: 64 << 20})
	s.createTopic("readings", 1)
	s.produce("readings", 1, 80_000)
	held := b.holdPut(t, 21, false) // after the first checkpoint
	s.schedule(b, "site")
	held()
	s.Restart()
	if sent := s.awaitRun().Counters.NetworkBytes; sent > 40e6 {
		t.Errorf("the second attempt has sent %d of 80 million bytes", sent)
	}
	s.backup("prune", "--keep-last", "1")
	s.wantCopy("readings")
}

func TestDamageIsNamed(t *testing.T) {
	b, s, ctx := startBucket(t), startSite(t, harness.Config{}), harness.Context(t)
	s.createTopic("readings", 2)
	s.produce("readings", 2, 7000)
	s.schedule(b, "site")
	s.awaitRun()
	s.pause()
	var packs []string
	for object := range b.ListObjectsIter(ctx, "backups", minio.ListObjectsOptions{Recursive: true}) {
		if object.Size > 1<<20 {
			packs = append(packs, object.Key)
		}
	}
	object, err := b.GetObject(ctx, "backups", packs[1], minio.GetObjectOptions{})
	harness.Must(t, err)
	data, err := io.ReadAll(object)
	data[len(data)/2] ^= 1
	harness.Must(t, err, b.put(ctx, packs[1], string(data)), b.RemoveObject(ctx, "backups", packs[0], minio.RemoveObjectOptions{}))
	missing, altered := strings.TrimPrefix(packs[0], "shop7/")+": the object is missing", strings.TrimPrefix(packs[1], "shop7/")+": the object is altered"

	empty := harness.StartCluster(t, harness.Config{Name: "empty"})
	wantRefusal(t, s.restore(empty), missing, altered, "nothing was changed")
	wantRefusal(t, s.restore(empty, "--topic", "readings"), missing, altered)
	empty.CLI("topic", "create", "readings") // the name is free, and clients are served
	if _, err := s.asOwner(empty, "backup", "verify", b.url); !strings.Contains(fmt.Sprint(err), missing) || !strings.Contains(fmt.Sprint(err), altered) {
		t.Errorf("verify: %v", err)
	}
}

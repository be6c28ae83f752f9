package files

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"cairn/engine/services/connect/task"
)

func (r *rig) appendZstd(name, text string) {
	var b strings.Builder
	w, err := zstd.NewWriter(&b, zstd.WithWindowSize(128<<10), zstd.WithEncoderLevel(zstd.SpeedFastest))
	r.must(err)
	w.Write([]byte(text))
	r.must(w.Close())
	r.append(name, b.String())
}

func TestRotationWithZstd(t *testing.T) {
	for _, paths := range []string{"app.log", "app.log*"} {
		r := following(t, paths, 3000)
		r.rename("app.log", "app.log.1")
		r.append("app.log", text(3000, 3010))
		r.want(readings(0, 3010)...)
		r.stop()
		r.appendZstd("app.log.3.zst", text(0, 3000))
		r.appendZstd("app.log.2.zst", text(3000, 4000))
		r.appendZstd("app.log.1.zst", text(4000, 24_000))
		r.must(os.Remove(r.path("app.log.1")))
		r.truncate("app.log", 0)
		r.append("app.log", text(24_000, 24_010))
		r.want(readings(0, 24_010)...)
		r.wantIncidents()
		r.wantIdle()
	}
}

func TestOnlyOneZstdFileIsDecodedAtATime(t *testing.T) {
	r := following(t, "*", 1)
	r.appendZstd("a.zst", text(1, 30_000))
	r.appendZstd("b.zst", text(30_000, 60_000))
	r.want(readings(0, 60_000)...)
}

func TestZstdFilesThatAnOlderReleaseSkippedAreNotRead(t *testing.T) {
	for _, paths := range []string{"app.log", "*"} {
		r := following(t, paths, 10)
		log := r.follower.families[r.path("app.log")]
		log.ByContent = false
		r.follower.set(log.key(), log)
		r.must(r.env.State.Commit(t.Context(), task.Change{Put: r.follower.changes()}))
		r.stop()
		r.appendZstd("app.log.2.zst", "stored before\n")
		r.appendZstd("job.log.zst", "also stored before\n")
		r.poll(time.Second)
		r.rename("app.log", "app.log.1")
		r.append("app.log", text(10, 20))
		r.want(readings(0, 20)...)
		r.wantIdle()
	}
}

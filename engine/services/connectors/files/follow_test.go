package files

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

type failer interface {
	Fatalf(string, ...any)
}

// rig drives a follower on real files with a clock of its own, and stands in for the writer.
type rig struct {
	t          failer
	env        *task.Env
	dir        string
	follower   *follower
	now        time.Duration
	stamp      time.Time // of the latest change to a file
	stored     []delivery.Record
	position   []byte
	topicError error // fails each read of the stored records
}

func newRig(t *testing.T, settings map[string]string) *rig {
	dir := t.TempDir()
	settings["topic"], settings["paths"] = "logs", filepath.Join(dir, settings["paths"])
	r := &rig{t: t, env: tasktest.NewEnv(t, Type(), settings), dir: dir, stamp: time.Unix(1e9, 0)}
	r.env.Log = slog.New(slog.DiscardHandler)
	t.Cleanup(r.stop)
	return r
}

func (r *rig) must(err error) {
	if err != nil {
		r.t.Fatalf("%v", err)
	}
}

func (r *rig) stop() {
	if r.follower != nil {
		r.follower.close()
	}
	r.follower = nil
}

// poll is one pass of the task, which it starts if necessary. It also checks that a replay after a
// crash would give the same records.
func (r *rig) poll(after time.Duration) {
	var err error
	if r.follower == nil {
		r.follower, err = newFollower(r.env)
		r.must(err)
		r.follower.history = r.history
		r.must(r.follower.resume(r.position))
	}
	r.now += after
	r.follower.scan(r.now)
	for more := true; more; more = r.follower.behind() {
		g := r.follower.gather(r.now, time.Time{})
		r.must(r.env.State.Commit(context.Background(), task.Change{Put: r.follower.changes()}))
		// The copy of a deleted file cannot be recognized before any of its entries is acknowledged. The
		// writer then asks the broker whether the batch has arrived.
		unknown := func(c *chunk) bool { return c.from.Offset == 0 && r.follower.files[c.id].unlinked }
		if n := len(g.records); n > 0 && !slices.ContainsFunc(g.chunks, unknown) {
			again, err := newFollower(r.env)
			r.must(err)
			half := n / 2
			if half > 0 {
				r.must(again.resume(g.position(half).encode()))
			}
			again.locate(r.now)
			got := again.replay(g.position(n), time.Time{})
			if again.close(); !slices.Equal(values(got), values(g.records[half:])) {
				r.t.Fatalf("the replay has %.40q, want %.40q", values(got), values(g.records[half:]))
			}
		}
		if len(g.chunks) > 0 {
			r.position = g.position(len(g.records)).encode()
		}
		r.stored = append(r.stored, g.records...)
		r.follower.advance(g.position(len(g.records)))
	}
	r.must(r.env.State.Commit(context.Background(), task.Change{Put: r.follower.changes()}))
}

// settle polls until every wait has passed.
func (r *rig) settle() {
	for range 5 {
		r.poll(rotatedWait)
	}
}

func values(records []delivery.Record) (list []string) {
	for _, r := range records {
		list = append(list, string(r.Value))
	}
	return list
}

func (r *rig) want(entries ...string) {
	if r.settle(); !slices.Equal(values(r.stored), entries) {
		r.t.Fatalf("stored %.60q\n  want %.60q", values(r.stored), entries)
	}
}

func (r *rig) path(name string) string { return filepath.Join(r.dir, name) }

func (r *rig) touch(name string) {
	r.stamp = r.stamp.Add(time.Second)
	r.must(os.Chtimes(r.path(name), r.stamp, r.stamp))
}

func (r *rig) append(name, text string) {
	f, err := os.OpenFile(r.path(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	r.must(err)
	_, err = f.WriteString(text)
	r.must(errors.Join(err, f.Close()))
	r.touch(name)
}

func (r *rig) read(name string) []byte {
	data, err := os.ReadFile(r.path(name))
	r.must(err)
	return data
}

// compress calls pause while the output is incomplete. Like logrotate, it keeps the file's time.
func (r *rig) compress(name string, pause func()) {
	b := bytes.NewBufferString(gzipped(string(r.read(name))))
	r.append(name+".gz", string(b.Next(b.Len()/2)))
	pause()
	r.append(name+".gz", b.String())
	info, err := os.Stat(r.path(name))
	r.must(errors.Join(err, os.Chtimes(r.path(name+".gz"), info.ModTime(), info.ModTime()), os.Remove(r.path(name))))
}

func gzipped(text string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.HuffmanOnly)
	w.Write([]byte(text))
	w.Close()
	return b.String()
}

func (r *rig) truncate(name string, size int) {
	r.must(os.Truncate(r.path(name), int64(size)))
	r.touch(name)
}

func (r *rig) rename(from, to string) { r.must(os.Rename(r.path(from), r.path(to))) }

func (r *rig) openForWriting(name string) *os.File {
	f, err := os.OpenFile(r.path(name), os.O_WRONLY, 0)
	r.must(err)
	return f
}

func (r *rig) history(name path, n int, visit func([]byte)) (bool, error) {
	for _, record := range r.stored[max(len(r.stored)-n, 0):] {
		if bytes.Equal(record.Headers[1].Value, name.header()) {
			visit(record.Value)
		}
	}
	return n >= len(r.stored), r.topicError
}

func (r *rig) wantIncidents(codes ...task.Code) {
	if all := tasktest.Incidents(r.env); !slices.Equal(slices.Sorted(maps.Keys(all)), codes) {
		r.t.Fatalf("the incidents are %v, want %v", all, codes)
	}
}

func (r *rig) wantIdle() {
	stored := len(r.stored)
	r.stop()
	if r.settle(); len(r.stored) != stored {
		r.t.Fatalf("a restart stores %.60q", values(r.stored[stored:]))
	}
	commits := r.env.State.(*tasktest.State).Commits()
	if r.settle(); r.env.State.(*tasktest.State).Commits() != commits {
		r.t.Fatalf("an idle connector writes its state")
	}
}

func TestFilesWithTheSameBannerAreDistinct(t *testing.T) {
	r, banner := newRig(t, map[string]string{"paths": "**/*.log", "paths.exclude": "skip*"}), strings.Repeat("#", 2*markBytes)
	r.append("a.log", banner+"\na\n")
	r.want(banner, "a")
	r.must(os.Mkdir(r.path("sub"), 0o700))
	r.append("sub/b\xff.log", banner+"\na\n")
	r.append("skip.log", "excluded\n")
	r.must(os.Link(r.path("a.log"), r.path("link.log")))
	r.must(syscall.Mkfifo(r.path("fifo.log"), 0o600))
	r.want(banner, "a", banner, "a")
	// The same inode with the same banner, and longer than before.
	r.stop()
	r.must(os.Truncate(r.path("a.log"), 0))
	r.append("a.log", banner+"\nnew\n")
	r.want(banner, "a", banner, "a", banner, "new")
	r.wantIncidents(codeLost, codeReadAgain)
}

func TestEntriesReadAfterTheCopyAreNotRepeated(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "app.log"})
	r.append("app.log", "a\n")
	r.poll(time.Second)
	r.append("app.log.1", "a\n")
	r.append("app.log", "b\n")
	r.poll(time.Second)
	r.must(os.Truncate(r.path("app.log"), 0))
	r.append("app.log", "c\n")
	r.want("a", "b", "c")
}

func TestAFinishedFileIsNotReadAgain(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "app.log"})
	r.append("app.log", "a\n")
	r.want("a")
	r.must(os.Rename(r.path("app.log"), r.path("app.log.1")))
	r.append("app.log", "")
	r.want("a")
	r.append("app.log.1", "late\n")
	r.want("a", "late")
	r.compress("app.log.1", func() {})
	r.touch("app.log.1.gz")
	r.want("a", "late")
}

func TestIncompleteEntriesWaitUntilTheFileIsIdle(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "app.log", "multiline.start": `^\S`, "start.from": "latest"})
	r.append("app.log.1", "rotated long ago\n")
	r.append("app.log", "old\n")
	r.poll(time.Second)
	r.append("app.log", "ERROR first\n at a\n")
	r.poll(time.Second)
	r.stop()
	r.append("app.log", " at b\nsec")
	r.poll(time.Second)
	r.append("app.log", "ond")
	r.want("ERROR first\n at a\n at b", "second")
	if got := fmt.Sprintf("%s", r.stored[0].Headers[1:]); got != "[{file "+r.path("app.log")+"} {severity err}]" {
		t.Errorf("headers: %s", got)
	}
	r.wantIdle()
}

func TestHugeLinesAndBacklogs(t *testing.T) {
	r, huge := newRig(t, map[string]string{"paths": "*"}), strings.Repeat("\xffx", 3*limits.LogEntryBytes/2)
	r.append("app.log.1", huge+"end\n"+strings.Repeat("a\n", limits.LogBatchRecords))
	r.compress("app.log.1", func() {})
	r.append("app.log", "last\n")
	r.append("broken.gz", "this is not gzip")
	part := huge[:limits.LogEntryBytes]
	r.want(slices.Concat([]string{part, part, part, "end"}, slices.Repeat([]string{"a"}, limits.LogBatchRecords), []string{"last"})...)
	if h := r.stored[3].Headers[2]; h.Key != "part" || string(h.Value) != "4" {
		t.Errorf("the last part has the header %s", h)
	}
}

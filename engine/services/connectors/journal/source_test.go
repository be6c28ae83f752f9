package journal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

const journalRemote = "/lib/systemd/systemd-journal-remote"

// rig runs a source on real journal files, and stands in for the writer.
type rig struct {
	t        *testing.T
	env      *task.Env
	dir      string
	uptime   int
	output   *output
	position []byte
	stored   chan string
	stop     func()
}

func newRig(t *testing.T, settings map[string]string) *rig {
	if _, err := os.Stat(journalRemote); err != nil {
		t.Skip("systemd-journal-remote is not installed")
	}
	t.Parallel()
	settings["topic"], settings["directory"], settings["linger.ms"] = "logs", t.TempDir(), "1"
	return &rig{t: t, env: tasktest.NewEnv(t, Type(), settings), dir: settings["directory"], stored: make(chan string, 100)}
}

func bootID(n int) string { return fmt.Sprintf("%032d", n) }

func (r *rig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

// add appends entries with a wall time in hours. Boots from 10 on are those of another machine, and a
// message's first letter is its unit.
func (r *rig) add(file string, boot int, hour int64, messages ...string) {
	var export strings.Builder
	for _, m := range messages {
		r.uptime++
		fmt.Fprintf(&export, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n_BOOT_ID=%s\n_MACHINE_ID=%s\n_SYSTEMD_UNIT=%.1s.service\nMESSAGE=%[5]s\n\n",
			1.7e15+hour*3.6e9+int64(r.uptime), r.uptime, bootID(boot), bootID(boot/10), m)
	}
	c := exec.Command(journalRemote, "--output", filepath.Join(r.dir, file+".journal"), "-")
	c.Stdin = strings.NewReader(export.String())
	r.must(c.Run())
}

func (r *rig) remove(file string) { r.must(os.Remove(filepath.Join(r.dir, file+".journal"))) }

func (r *rig) Position() []byte { return r.position }

func (r *rig) Flush(context.Context) error {
	return r.env.State.Commit(context.Background(), task.Change{Put: r.output.unsaved.take()})
}

// Write also checks that a replay after a crash would give as many records.
func (r *rig) Write(ctx context.Context, records []delivery.Record, position func(int) []byte) error {
	from, err := r.position, r.Flush(ctx)
	if r.position = position(len(records)); len(records) == 0 || err != nil {
		return err
	}
	s, _ := newSource(r.env)
	again, err := s.replay(ctx, from, r.position)
	if len(again) != len(records) {
		r.t.Errorf("the replay has %d of %d records: %v", len(again), len(records), err)
	}
	for _, record := range records {
		r.stored <- string(record.Value)
	}
	return err
}

// start returns once the starting position is fixed.
func (r *rig) start(own int) {
	s, err := newSource(r.env)
	r.must(err)
	s.own, r.output = bootID(own), &output{source: s, writer: r, unsaved: unsaved{}, stopTime: time.Minute}
	_, err = r.output.resume(r.t.Context())
	r.must(err)
	ctx, cancel := context.WithCancel(r.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := r.output.run(ctx); err != nil && !errors.Is(err, context.Canceled) {
			r.t.Error(err)
		}
	}()
	r.stop = func() { cancel(); <-done }
	r.t.Cleanup(r.stop)
}

func (r *rig) want(messages ...string) {
	r.t.Helper()
	var got []string
	for range messages {
		select {
		case m := <-r.stored:
			got = append(got, m)
		case <-time.After(time.Minute):
			r.t.Fatalf("stored only %q of %q", got, messages)
		}
	}
	if !slices.Equal(got, messages) {
		r.t.Fatalf("stored %q, want %q", got, messages)
	}
}

func (r *rig) wantGap(want bool) {
	r.t.Helper()
	if gap, got := tasktest.Incidents(r.env)[codeGap]; got != want {
		r.t.Fatalf("the gap is %+v", gap)
	}
}

func TestEachEntryOnceWhateverTheClockSays(t *testing.T) {
	r := newRig(t, map[string]string{})
	r.add("one", 1, 10, "a1", "a2")
	r.start(1)
	r.want("a1", "a2")
	r.add("one", 1, 10, "a3")
	r.want("a3")
	r.add("stepped", 1, 8, "a4")
	r.want("a4")
	r.stop()
	r.add("stepped", 1, 8, "a5")
	r.add("two", 2, 5, "b1")
	r.add("three", 3, 1, "c1")
	r.start(3)
	r.want("a5", "b1", "c1")
	for _, m := range []string{"remote1", "remote2"} {
		r.add("remote", 10, 0, m)
		r.want(m)
	}
	r.stop()
	r.remove("one")
	r.start(3)
	r.add("three", 3, 20, "c2")
	r.want("c2")
	r.wantGap(false)
}

func TestALostEndIsAGap(t *testing.T) {
	for boot, name := range map[int]string{1: "size limit", 2: "reboot"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, map[string]string{})
			r.add("one", 1, 10, "a")
			r.start(1)
			r.want("a")
			r.stop()
			r.add("one", 1, 10, "lost")
			r.remove("one")
			r.add("two", boot, 5, "b")
			r.start(boot)
			r.want("b")
			r.wantGap(true)
		})
	}
}

func TestNewEntriesDoNotChangeWhetherAnEndIsLost(t *testing.T) {
	for name, lost := range map[string]bool{"kept": false, "lost": true} {
		t.Run(name, func(t *testing.T) {
			r, ctx, boot := newRig(t, map[string]string{}), t.Context(), bootID(1)
			r.add("other", 2, 9, "x")
			r.add("one", 1, 10, "a")
			s, err := newSource(r.env)
			r.must(err)
			r.must(s.begin(ctx, cursor{}))
			if lost {
				r.remove("one")
			}
			spans, err := s.unread(ctx, []string{boot})
			r.must(err)
			r.add("two", 1, 10, "b")
			reported := false
			s.send = func(_ context.Context, next step) error {
				reported = next.gap != nil
				return nil
			}
			if r.must(s.checkEnd(ctx, boot, spans)); reported != lost {
				t.Errorf("a gap was reported: %v", reported)
			}
		})
	}
}

func TestACleanRebootIsNoGapInAVolatileJournal(t *testing.T) {
	for name, fields := range map[string]string{
		"logind":     "_UID=0\n" + shutdownBegun,
		"target":     "_PID=1\nUNIT=multi-user.target\n" + unitStopped,
		"other unit": "_PID=1\nUNIT=pump.service\n" + unitStopped,
	} {
		t.Run(name, func(t *testing.T) {
			r, shutdown := newRig(t, map[string]string{"units": "a.service"}), name != "other unit"
			r.add("one", 1, 10, "a1")
			r.start(1)
			r.want("a1")
			if r.add("one", 1, 10, "x\n"+fields); shutdown {
				r.add("one", 1, 10, "a2")
			}
			if r.stop(); shutdown {
				r.want("a2")
			}
			r.remove("one")
			r.add("two", 2, 11, "a3")
			r.start(2)
			r.want("a3")
			r.wantGap(!shutdown)
		})
	}
}

func TestEntriesThatMoveToTheDiskAreNotRepeated(t *testing.T) {
	r := newRig(t, map[string]string{})
	r.add("memory", 1, 1, "a1", "a2")
	r.start(1)
	r.want("a1", "a2")
	r.stop()
	r.remove("memory")
	r.uptime = 0
	r.add("disk", 1, 1, "a1", "a2", "a3")
	r.start(1)
	r.want("a3")
	r.wantGap(false)
}

func TestDeletedEntriesOfOtherUnitsAreNoGap(t *testing.T) {
	r := newRig(t, map[string]string{"units": "a.service,b.service", "start.from": "latest"})
	r.add("one", 1, 9, "a0")
	r.add("remote", 10, 20, "a0")
	r.start(2)
	r.stop()
	r.add("one", 1, 9, "a1", "x1")
	r.add("rotated", 1, 9, "x2")
	r.add("two", 2, 1, "x3", "b1")
	r.start(2)
	r.want("a1", "b1")
	r.stop()
	r.remove("one")
	r.start(2)
	r.add("two", 2, 1, "x4", "b2")
	r.want("b2")
	r.wantGap(false)
}

func TestTheCursorOfAnOlderReleaseContinues(t *testing.T) {
	r := newRig(t, map[string]string{})
	r.add("one", 1, 1, "read")
	r.add("remote", 10, 2, "read")
	r.add("two", 2, 3, "read")
	last, err := journalctlOf(r.env).last(t.Context(), bootID(2))
	r.must(err)
	r.position = fmt.Appendf(nil, `{"cursor":%q}`, last.text)
	r.add("remote", 10, 4, "a")
	r.add("two", 2, 5, "b")
	r.add("three", 3, 0, "c")
	r.start(3)
	r.want("a", "b", "c")
	r.wantGap(false)
}

package logdirs

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// open opens the directories /a and /b. Its result closes them.
func open(t *testing.T, fs vfs.FS, deps Deps) (*Set, func()) {
	deps.FS, deps.Observer, deps.Random = fs, observe.Discard(), rand.NewChaCha8([32]byte{})
	deps.Runtime = mailbox.NewScheduler(1, clock.NewVirtual(time.Unix(1_700_000_000, 0)))
	deps.Syncer = syncer.New(deps.Runtime, syncer.Config{Name: "test"})
	set := New(Config{ID: 1, Data: "/", Limits: limits.Derive(0).Storage}, deps)
	var closers []func() error
	if err := set.Open([]string{"/a", "/b"}, func(_ string, f func() error) { closers = append(closers, f) }); err != nil {
		t.Fatal(err)
	}
	return set, func() {
		for _, f := range slices.Backward(closers) {
			f()
		}
	}
}

func TestStopWasCleanOnlyIfEveryDirectoryShowsIt(t *testing.T) {
	mem := vfs.NewMem()
	_, stop := open(t, mem, Deps{})
	killed := mem.CrashAll()
	stop()
	unreadable := vfs.WithErrors(mem.CrashAll(), vfs.NewPlan(vfs.Fault{Name: "/b", Sticky: true}))
	for name, fs := range map[string]vfs.FS{"clean": mem, "killed": killed, "unreadable": unreadable} {
		if set, _ := open(t, fs, Deps{}); set.CleanStop() != (name == "clean") {
			t.Errorf("%s: clean %t", name, set.CleanStop())
		}
	}
}

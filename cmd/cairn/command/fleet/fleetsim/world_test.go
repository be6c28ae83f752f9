package fleetsim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cairn/cmd/cairn/cli/contexts"
	"cairn/platform/timetest"
)

// timeout is how long a test waits, in virtual time, for something that must happen.
const timeout = 20 * time.Minute

// epoch is the time at which each test starts. Nodes distrust a clock that is before their build.
var epoch = time.Date(time.Now().Year()+1, time.March, 1, 8, 0, 0, 0, time.UTC)

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1) // most steps wake one goroutine, so more threads only cost CPU time
	debug.SetGCPercent(300)
	os.Setenv("CAIRN_CONTEXT", contexts.None)
	// Commands catch signals. The runtime's goroutines for that must start outside any bubble.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt)
	signal.Stop(signals)
	os.Exit(m.Run())
}

// world is the content of one bubble. Only the test's goroutine may use random, and add locations.
type world struct {
	*testing.T
	random    *rand.Rand
	dir       string
	network   timetest.Network
	locations []*location
	routes    sync.Map       // *location by IP address
	closing   sync.WaitGroup // nodes whose power was cut
}

// simulate runs a test in a new world.
func simulate(t *testing.T, seed uint64, test func(*world)) {
	dir := timetest.TempDir(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(epoch))
		w := &world{T: t, random: rand.New(rand.NewPCG(seed, 0)), dir: dir}
		t.Cleanup(func() {
			for _, l := range w.locations {
				l.setOnline(true)
			}
			w.closing.Wait()
			time.Sleep(time.Hour) // sleeping goroutines must end before the bubble does
		})
		test(w)
	})
}

// note logs an event with its virtual time.
func (w *world) note(format string, args ...any) {
	fmt.Fprintln(w.Output(), time.Now().UTC().Format("Jan 2 15:04:05.000"), fmt.Sprintf(format, args...))
}

// pause sleeps for a random time up to a limit, and prefers short times.
func (w *world) pause(limit time.Duration) {
	time.Sleep(time.Duration(w.random.Float64() * w.random.Float64() * float64(limit)))
}

// path returns a file name in a new directory.
func (w *world) path(name string) string {
	dir, err := os.MkdirTemp(w.dir, "")
	w.must(err)
	return filepath.Join(dir, name)
}

// file returns the path of a new file.
func (w *world) file(name, text string) string {
	path := w.path(name)
	w.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) must(errs ...error) {
	w.Helper()
	for _, err := range errs {
		if err != nil {
			w.Fatal(err)
		}
	}
}

// eventually waits until check returns nil.
func (w *world) eventually(what string, check func() error) {
	w.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Since(began) > timeout {
			w.Fatalf("timed out waiting until %s: %v", what, err)
		}
		time.Sleep(time.Second + time.Since(began)/2)
	}
}

func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func contains(out string, texts ...string) error {
	for _, text := range texts {
		if !strings.Contains(out, text) {
			return fmt.Errorf("%q is not in %s", text, out)
		}
	}
	return nil
}

func lacks(out, text string) error {
	return expect(!strings.Contains(out, text), "%q is in %s", text, out)
}

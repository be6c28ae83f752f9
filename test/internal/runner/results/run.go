// Package results keeps the results of runs on disk. Each run has a directory:
//
//	run.json    the commit, the suites, and every attempt that has ended
//	NAME.N.log  the output of a suite's Nth attempt
//
// run.json is replaced atomically after each attempt. An interrupted attempt is not recorded, so it
// runs again. One goroutine owns a Run.
package results

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"cairn/test/internal/runner/catalog"
)

const fileName = "run.json"

// Outcome is how an attempt has ended.
type Outcome string

// The outcomes.
const (
	Passed   Outcome = "passed"
	Failed   Outcome = "FAILED"
	TimedOut Outcome = "FAILED at the time limit"
	TooLate  Outcome = "NOT RUN before the time limit"
)

// Attempt is one execution of a suite.
type Attempt struct {
	Outcome   Outcome
	Wall, CPU time.Duration
}

// Run is a selection of suites on one commit.
type Run struct {
	Dir      string `json:"-"`
	Commit   string // what is tested; uncommitted changes make a commit of their own
	Label    string // HEAD in short, with -dirty if there were such changes
	Gate     bool
	Serial   bool
	Retries  int
	Started  time.Time
	Elapsed  time.Duration // without the pauses between interruptions and resumptions
	Suites   []catalog.Suite
	Attempts map[string][]Attempt // by suite
}

// List returns the runs in a directory, the newest first. It omits those that it cannot read, which
// must not stop a new run.
func List(dir string) (runs []*Run) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if r, err := Load(filepath.Join(dir, entry.Name())); err == nil {
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b *Run) int { return b.Started.Compare(a.Started) })
	return runs
}

// Load reads the run in a directory.
func Load(dir string) (*Run, error) {
	r := &Run{Dir: dir}
	text, err := os.ReadFile(filepath.Join(dir, fileName))
	if err == nil {
		err = json.Unmarshal(text, r)
	}
	if err != nil {
		return nil, fmt.Errorf("read the run %s: %w", r.ID(), err)
	}
	return r, nil
}

// Create gives a new run its directory below parent.
func (r *Run) Create(parent string) (err error) {
	r.Started, r.Attempts = time.Now(), map[string][]Attempt{}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	if r.Dir, err = os.MkdirTemp(parent, r.Started.Format("20060102-1504-")); err != nil {
		return err
	}
	return r.Save()
}

// Lock fails if another process executes the run.
func (r *Run) Lock() (io.Closer, error) {
	dir, err := os.Open(r.Dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("the run %s is still in progress: %w", r.ID(), err), dir.Close())
	}
	return dir, nil
}

// Save writes the run to its directory.
func (r *Run) Save() error {
	path := filepath.Join(r.Dir, fileName)
	f, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	encoder := json.NewEncoder(f)
	encoder.SetIndent("", "\t")
	if err := errors.Join(encoder.Encode(r), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// ID names the run on the command line.
func (r *Run) ID() string { return filepath.Base(r.Dir) }

// Log returns the path of the output of a suite's attempt, counted from 0.
func (r *Run) Log(suite string, attempt int) string {
	return filepath.Join(r.Dir, fmt.Sprintf("%s.%d.log", suite, attempt+1))
}

// Last returns a suite's latest attempt, or the zero value.
func (r *Run) Last(suite string) Attempt {
	if attempts := r.Attempts[suite]; len(attempts) > 0 {
		return attempts[len(attempts)-1]
	}
	return Attempt{}
}

// Pending returns the suites that have not passed and have an attempt left.
func (r *Run) Pending() []catalog.Suite {
	return slices.DeleteFunc(slices.Clone(r.Suites), func(s catalog.Suite) bool {
		return r.Last(s.Name).Outcome == Passed || len(r.Attempts[s.Name]) > r.Retries
	})
}

// Resumable reports whether suites are pending. The gate never relies on stored results.
func (r *Run) Resumable() bool { return !r.Gate && len(r.Pending()) > 0 }

// Measured returns a suite with the times of its latest pass in runs, which are sorted as by List.
// The wall time never grows: on a busy machine a suite seems lighter than it is, and each run would
// start more suites at once than the last.
func Measured(s catalog.Suite, runs []*Run) catalog.Suite {
	same := func(old catalog.Suite) bool { return old.Name == s.Name && old.Command == s.Command }
	for _, r := range slices.Backward(runs) {
		if last := r.Last(s.Name); last.Outcome == Passed && slices.ContainsFunc(r.Suites, same) {
			s.Wall, s.CPU, s.Estimated = min(s.Wall, last.Wall), last.CPU, false
		}
	}
	return s
}

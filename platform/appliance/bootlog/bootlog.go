// Package bootlog records how a machine's boots have ended. It keeps these files in a directory:
//
//	running   the ID of the current boot and the end of its log; removed by a shutdown
//	history   JSON: the last boots that ended badly, and the log of the latest one
//
// Each file is replaced atomically. The history is written before the evidence is removed, so a power
// failure in between loses nothing. The package starts no goroutine and reads no clock.
package bootlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/platform/plaintext"
	"cairn/platform/vfs"
)

const (
	// TailBytes is how much of a log is kept. With the boot ID, it fills two blocks.
	TailBytes = 8000
	eventsMax = 20
)

// Evidence is what a new boot knows about the end of the previous one.
type Evidence struct {
	Kernel   string // the log that the kernel saved when it crashed
	Crash    string // cairn's own stack trace
	Watchdog bool   // the hardware reports a reset by its watchdog
}

// Record is the directory of one boot. It is safe for concurrent use.
type Record struct {
	dir, boot string

	mu      sync.Mutex // held while a file is written
	running bool
	history History
}

// Open reads the directory for the boot with that ID. A corrupt history counts as empty.
func Open(dir, boot string) *Record {
	r := &Record{dir: dir, boot: boot}
	if text, err := os.ReadFile(r.file("history")); err != nil || json.Unmarshal(text, &r.history) != nil {
		r.history = History{}
	}
	return r
}

func (r *Record) file(name string) string { return filepath.Join(r.dir, name) }

// Begin marks the boot as running. It reports whether it has found that the previous boot ended without
// a shutdown, which is then the last of History().Unclean, even after an error.
func (r *Record) Begin(now time.Time, e Evidence) (unclean bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if os.Mkdir(r.dir, 0o700) == nil {
		e.Kernel = "" // left by the machine's previous operating system
		err = vfs.OS().SyncDir(filepath.Dir(r.dir))
	}
	r.running = true
	text, missing := os.ReadFile(r.file("running"))
	boot, log, _ := strings.Cut(string(text), "\n")
	if boot == r.boot { // only the node has restarted
		return false, err
	}
	counted := slices.ContainsFunc(r.history.Unclean, func(e Event) bool { return e.Boot == r.boot })
	unclean = !counted && (missing == nil || e.Crash != "" || panicLine.MatchString(e.Kernel))
	if unclean {
		log = plaintext.EscapeText(merge(log, e.Kernel))
		event := Event{Boot: r.boot, Time: now, Cause: cause(log, e)}
		r.history.Unclean, r.history.Log = appendEvent(r.history.Unclean, event), log
		err = errors.Join(err, r.saveHistory())
	}
	return unclean, errors.Join(err, r.saveLog(nil))
}

// Save keeps the end of the current log, unless the boot has ended.
func (r *Record) Save(log []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.running {
		return nil
	}
	return r.saveLog(log)
}

// End records a shutdown. It needs no free space, and keeps the mark of an earlier boot.
func (r *Record) End() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	began := r.running
	r.running = false
	text, err := os.ReadFile(r.file("running"))
	if errors.Is(err, fs.ErrNotExist) || (!began && !bytes.HasPrefix(text, []byte(r.boot+"\n"))) {
		return nil
	}
	return errors.Join(os.Remove(r.file("running")), vfs.OS().SyncDir(r.dir))
}

// AllowReboot records a reboot for a stalled network, unless there were too many in the last day or
// the count cannot be saved.
func (r *Record) AllowReboot(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if within(r.history.Reboots, now, day) >= rebootsMax {
		return false
	}
	r.history.Reboots = appendEvent(r.history.Reboots, Event{Boot: r.boot, Time: now})
	return r.saveHistory() == nil
}

// Redate sets the time at which this boot began, if the clock has been corrected since.
func (r *Record) Redate(booted time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	events := slices.Clone(r.history.Unclean)
	i := len(events) - 1
	if i < 0 || events[i].Boot != r.boot || booted.Sub(events[i].Time).Abs() < time.Minute {
		return nil
	}
	events[i].Time, r.history.Unclean = booted, events
	return r.saveHistory()
}

// History returns the history, which the caller must not change.
func (r *Record) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history
}

func (r *Record) saveLog(log []byte) error {
	if len(log) > TailBytes {
		_, log, _ = bytes.Cut(log[len(log)-TailBytes:], []byte("\n"))
	}
	return vfs.WriteFile(vfs.OS(), r.file("running"), append([]byte(r.boot+"\n"), log...))
}

func (r *Record) saveHistory() error {
	text, err := json.Marshal(r.history)
	if err != nil {
		return err
	}
	return vfs.WriteFile(vfs.OS(), r.file("history"), text)
}

func appendEvent(events []Event, e Event) []Event {
	return slices.Concat(events[max(len(events)+1-eventsMax, 0):], []Event{e})
}

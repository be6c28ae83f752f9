package journal

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/base/backoff"
	"cairn/platform/host"
)

const (
	// watchInterval is how often the journal's files are checked for changes.
	watchInterval = time.Second
	// inspectedMax is the number of changed files above which all boots are checked.
	inspectedMax = 16
)

// ownBoot returns the ID of the running boot, or "".
func ownBoot() string { return strings.ReplaceAll(host.This.BootID(), "-", "") }

// watcher tells when to run journalctl for other boots than the running one, such as those of other
// machines and of containers. It only saves work: the marks decide what is new.
type watcher struct {
	roots []string
	files map[string]os.FileInfo
	// followed has the files of the running boot, whose growth journalctl --follow sees.
	followed map[string]bool
}

func (w *watcher) list() map[string]os.FileInfo {
	files := map[string]os.FileInfo{}
	var walk func(directory string, depth int)
	walk = func(directory string, depth int) {
		entries, _ := os.ReadDir(directory) // journalctl reports what cannot be read
		for _, e := range entries {
			path := filepath.Join(directory, e.Name())
			switch info, err := os.Stat(path); {
			case err != nil:
			case info.IsDir() && depth == 0:
				walk(path, 1)
			case strings.HasSuffix(strings.TrimSuffix(path, "~"), ".journal"):
				files[path] = info
			}
		}
	}
	for _, root := range w.roots {
		walk(root, 0)
	}
	return files
}

// wait returns the files that are new or have changed, or nil if the context ends first. A writer
// updates the time of its file after each entry, by ftruncate.
func (w *watcher) wait(ctx context.Context) (changed []string) {
	for len(changed) == 0 && backoff.Sleep(ctx, watchInterval) {
		files := w.list()
		for path, info := range files {
			if old := w.files[path]; old == nil || !os.SameFile(old, info) || !w.followed[path] && !old.ModTime().Equal(info.ModTime()) {
				changed = append(changed, path)
			}
		}
		w.files = files
		maps.DeleteFunc(w.followed, func(path string, _ bool) bool { return files[path] == nil })
	}
	return changed
}

// run sends steps until it fails or the context ends. lastBoot is the boot that was read last.
func (s *source) run(ctx context.Context, lastBoot string) error {
	w := &watcher{roots: s.roots(), followed: map[string]bool{}}
	w.files = w.list()
	boots, err := s.boots(ctx, "")
	for ; err == nil; boots, err = s.awaitChange(ctx, w) {
		spans, err := s.unread(ctx, boots)
		if err == nil {
			err = s.checkEnd(ctx, lastBoot, spans)
		}
		if lastBoot = ""; err == nil {
			err = s.catchUp(ctx, spans)
		}
		if err != nil {
			return err
		}
	}
	return err
}

// awaitChange follows the running boot until a file is rotated or another boot's file changes. It
// returns the boots that may have new entries.
func (s *source) awaitChange(ctx context.Context, w *watcher) (boots []string, err error) {
	var changed []string
	var watching sync.WaitGroup
	quiet, stop := context.WithCancel(ctx)
	defer stop()
	s.env.Go(&watching, func() {
		defer stop()
		changed = w.wait(quiet)
	})
	if _, s.keptUp = s.marks[s.own]; s.keptUp {
		boots = []string{s.own}
		if cause := s.forward(quiet, s.own, true); quiet.Err() == nil {
			err = errors.Join(errors.New("journalctl has exited"), cause)
			stop()
		}
	}
	if watching.Wait(); err != nil || ctx.Err() != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	for _, path := range changed {
		inFile, err := s.boots(ctx, path)
		if err != nil || len(changed) > inspectedMax { // the file may be incomplete or gone
			return s.boots(ctx, "")
		}
		boots, w.followed[path] = append(boots, inFile...), slices.Contains(inFile, s.own)
	}
	slices.Sort(boots)
	return slices.Compact(boots), nil
}

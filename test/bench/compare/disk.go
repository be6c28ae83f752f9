package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"cairn/test/card"
)

// diskFor returns the directory for a row's clusters. Users' file systems have a journal, which makes
// flushes more expensive. If the fast disk has none, its rows run on an ext4 with one, on a loop device.
func (b *bench) diskFor(r row) (string, error) {
	if r.card || r.ownDisk || !lacksJournal(b.dir) {
		return b.dir, nil
	}
	if os.Geteuid() != 0 {
		progress("  the fast disk has no ext4 journal, and adding one needs root")
		return b.dir, nil
	}
	if b.journaled == "" {
		dir := b.dir + "/journaled"
		if err := card.MountDirect(dir); err != nil {
			return "", fmt.Errorf("give the fast disk a journal: %w", err)
		}
		b.journaled = dir
	}
	return b.journaled, nil
}

func (b *bench) unmountDisk() error {
	if b.journaled == "" {
		return nil
	}
	return unix.Unmount(b.journaled, unix.MNT_DETACH)
}

// lacksJournal reports whether a directory is on an ext4 without a journal.
func lacksJournal(dir string) bool {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return false
	}
	device, _ := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	task, _ := os.ReadFile("/sys/fs/ext4/" + filepath.Base(device) + "/journal_task")
	return strings.TrimSpace(string(task)) == "<none>"
}

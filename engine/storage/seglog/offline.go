package seglog

import (
	"errors"
	"fmt"
	"strconv"

	"cairn/platform/vfs"
)

// JournalLive reports whether the commit journal of a log directory may hold records that its
// segments lack. That is so after a crash, and while a node uses the journal. It takes no lock and
// changes nothing. A missing directory has no journal.
func JournalLive(fs vfs.FS, path string) (bool, error) {
	meta, err := peekMeta(fs, path)
	return meta["version"] == journalVersion, err
}

// peekMeta reads meta.properties, or its backup copy if the file is corrupt or missing.
func peekMeta(fs vfs.FS, path string) (properties, error) {
	text, state, err := readText(fs, path+"/"+nameMeta, metaSizeMax)
	if ignoreMissing(err) != nil {
		return nil, err
	}
	meta, err := parseProperties(path+"/"+nameMeta, text)
	if err != nil || state != trailerIntact && meta["directory.id"] == "" {
		if spare, intact := readMetaCopy(fs, path); intact {
			return parseProperties(path+"/"+nameMetaCopy, spare)
		}
	}
	return meta, err
}

// ReplayJournal replays the commit journal of a log directory that no node has open, and reports
// whether the journal was live. Afterwards the segments hold all acknowledged records, and older
// releases can open the directory. The next start still recovers the logs as after any crash.
// The function needs neither cfg.NodeID, deps.Syncer nor deps.Runtime.
//
// A journal that has lost a commit to corruption is left unchanged, and the error is ErrCorrupt. The
// node must find that loss itself, so that it can repair the affected partitions.
//
// Other errors: vfs.ErrLocked, ErrForeign, ErrFull, and file system errors.
func ReplayJournal(cfg DirConfig, deps Deps) (wasLive bool, err error) {
	meta, err := peekMeta(deps.FS, cfg.Path)
	if err != nil {
		return false, fmt.Errorf("read log directory %s: %w", cfg.Path, err)
	}
	if v := meta["version"]; v == "" || v == "0" || v == "1" {
		return false, nil // OpenDir refuses a version that is newer than journalVersion
	}
	node, _ := strconv.ParseInt(meta["node.id"], 10, 32) // OpenDir refuses an id that does not match
	cfg.NodeID, cfg.keepCorruptJournal, deps.Runtime = int32(node), true, nil
	d, err := OpenDir(cfg, deps)
	if err != nil {
		return true, err
	}
	if d.Journal.marked {
		err = fmt.Errorf("%w: log directory %s has no space to rewrite %s; free some space, and try again", ErrFull, cfg.Path, nameMeta)
	}
	// Dir.Close would write checkpoints and the clean shutdown marker, which only a node may do.
	if d.own {
		d.files.Close()
	}
	return true, errors.Join(err, d.lock.Close())
}

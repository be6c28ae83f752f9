package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"cairn/platform/vfs"
)

// journalVersion is the version in meta.properties while the commit journal may hold records. Kafka
// and older releases would ignore the journal and lose those records. They refuse any version that
// they do not know, and print it.
const journalVersion = "2 (its commit journal holds records; start the newer cairn and stop it cleanly)"

// readMeta reads meta.properties, or writes it in a new directory
// (org.apache.kafka.metadata.properties.MetaProperties).
func (d *Dir) readMeta() error {
	name := d.cfg.Path + "/" + nameMeta
	text, state, err := readText(d.fs, name, metaSizeMax)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	meta, err := parseProperties(name, text)
	if err != nil || state != trailerIntact && meta["directory.id"] == "" {
		spare, intact := readMetaCopy(d.fs, d.cfg.Path)
		// Deleting the file gives the directory a new identity, but must not discard a live journal.
		wanted := text != nil || bytes.Contains(spare, []byte(journalVersion))
		if wanted && intact {
			text, state = spare, trailerCorrected
			meta, err = parseProperties(name, text)
		}
	}
	if err != nil {
		return fmt.Errorf("%w; restore the file from a backup, or empty the log directory so that its replicas are copied from the other nodes", err)
	}
	before := len(meta)
	d.Journal.marked = meta["version"] == journalVersion
	if v := meta["version"]; before > 0 && v != "0" && v != "1" && !d.Journal.marked {
		return fmt.Errorf("%w: meta.properties has version %q, want 0 or 1", ErrForeign, v)
	}
	if had := meta["cluster.id"]; had != "" && d.cfg.ClusterID != "" && had != d.cfg.ClusterID {
		return fmt.Errorf("%w: meta.properties has cluster id %s, not %s", ErrForeign, had, d.cfg.ClusterID)
	}
	node := strconv.Itoa(int(d.cfg.NodeID))
	for _, key := range [...]string{"node.id", "broker.id"} {
		if had := meta[key]; had != "" && had != node {
			return fmt.Errorf("%w: meta.properties has node id %s, not %s; a node with a new ID needs an empty log directory", ErrForeign, had, node)
		}
	}
	if text := meta["directory.id"]; text != "" {
		if d.id, err = ParseID(text); err != nil {
			return &CorruptionError{name, 0, err}
		}
	}
	complete := meta["version"] != "0" && before > 0 && meta["node.id"] != "" && !d.id.IsZero() && (meta["cluster.id"] != "" || d.cfg.ClusterID == "")
	if complete {
		switch d.Integrity.meta = text; state {
		case trailerCorrected:
			d.Integrity.correct(nameMeta, text)
		// An older release wrote the file, or it was edited by hand. Add a valid checksum line,
		// unless the disk is full.
		case trailerMissing, trailerWrong:
			if writeFile(d.fs, name, meta.encode()) == nil {
				d.Integrity.meta = meta.encode()
			}
		}
		return nil
	}
	if d.id.IsZero() {
		if d.id, err = d.newID(); err != nil {
			return err
		}
	}
	delete(meta, "broker.id")
	meta["version"], meta["node.id"], meta["directory.id"] = metaVersion(d.Journal.marked), node, d.id.String()
	if d.cfg.ClusterID != "" {
		meta["cluster.id"] = d.cfg.ClusterID
	}
	d.Integrity.meta = meta.encode()
	if err := writeFile(d.fs, name, d.Integrity.meta); err != nil {
		return err
	}
	return syncDir(d.fs, d.cfg.Path)
}

// readMetaCopy reads the backup copy of meta.properties, and reports whether its checksum matches.
func readMetaCopy(fs vfs.FS, path string) (text []byte, intact bool) {
	text, state, _ := readText(fs, path+"/"+nameMetaCopy, metaSizeMax) // an unreadable copy is not intact
	return text, state == trailerIntact || state == trailerCorrected
}

func metaVersion(journaling bool) string {
	if journaling {
		return journalVersion
	}
	return "1"
}

// mark durably records in meta.properties whether the journal may hold records. Its backup copy is
// marked first and unmarked last, so that falling back to the copy never skips a replay.
func (j *Journal) mark(journaling bool) error {
	d := j.d
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	meta, err := parseProperties(nameMeta, d.Integrity.meta)
	if err != nil {
		return err
	}
	meta["version"] = metaVersion(journaling)
	names := [...]string{nameMeta, nameMetaCopy}
	if journaling {
		names = [...]string{nameMetaCopy, nameMeta}
	}
	for _, name := range names {
		if err := d.retryWithBallast(func() error { return writeFile(d.fs, d.cfg.Path+"/"+name, meta.encode()) }); err != nil {
			return err
		}
		if name == nameMeta {
			d.Integrity.meta, j.marked = meta.encode(), journaling
		}
	}
	return syncDir(d.fs, d.cfg.Path)
}

// newID generates a random version 4 UUID, like Kafka's Uuid.randomUuid. It is never an id that
// Kafka reserves, and its text form never starts with a dash.
func (d *Dir) newID() (ID, error) {
	for {
		var id ID
		if _, err := io.ReadFull(d.entropy, id[:]); err != nil {
			return id, fmt.Errorf("generate a directory id: %w", err)
		}
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
		if !strings.HasPrefix(id.String(), "-") {
			return id, nil
		}
	}
}

package membership

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/internal/smallfile"
	"cairn/platform/vfs"
)

// diskFile lies beside the log and says under which raft id this disk acknowledges. It is written
// before the log begins: a disk that has begun and has no log has lost it.
const diskFile = "member.json"

// Disk is what the file holds: which part the ensemble's directory on this node has in it.
type Disk struct {
	// Name is this directory's, drawn at random when it was empty. What was acknowledged under a
	// raft id lies on one disk; another disk is another member.
	Name string `json:"disk"`
	// Raft is the id, once it has begun.
	Raft  uint64 `json:"raft,omitempty"`
	Begun bool   `json:"begun,omitempty"`
	// Heard are the disks of the servers that were as empty as this one when they asked: the
	// founders, as far as this node knows them. What it has written here it has told them.
	Heard map[uint64]string `json:"heard,omitempty"`
	// Ensemble is the id of the one that this disk belongs to, once that is known.
	Ensemble string `json:"ensemble,omitempty"`
	// Rejoin is why this disk's log is to be set aside at the next start: the node begins anew,
	// under another raft id.
	Rejoin string `json:"rejoin,omitempty"`
	// Left is the ensemble whose data this node's operator has discarded: it joins another one, if
	// there is one.
	Left string `json:"left,omitempty"`
	// Servers, Changed and Keys are a copy of what the tree says about the servers; see corrupt.go.
	Servers string          `json:"servers,omitempty"`
	Changed bool            `json:"changed,omitempty"`
	Keys    json.RawMessage `json:"keys,omitempty"`
	// Corrupt says that the log was set aside, or is to be, because it was corrupt. The ensemble
	// exists, so this node does not found one, nor help others to.
	Corrupt bool `json:"corrupt,omitempty"`

	in        Directory
	unwritten bool // Ensemble is not in the file yet
}

// Directory is the ensemble's directory, and what is needed to keep the file in it.
type Directory struct {
	FS     vfs.FS
	Path   string
	Random io.Reader
	Log    *slog.Logger
	// Files verifies the file beside this package's writes; nil if nothing else does.
	Files *smallfile.Dir
}

// Protected describes the file for its verification and repair.
var Protected = smallfile.File{
	Name: diskFile, BytesMax: 64 << 10,
	Validate: func(b []byte) error { return json.Unmarshal(b, new(Disk)) },
	Remedy:   "make sure that the other nodes have a quorum, move the directory that holds the file away, and start the node again",
}

// ErrRejoin: this node's log is not to be gone on with, and its directory says so. Opened once
// more, the ensemble sets the log aside and joins the others anew. The error that wraps it says
// why.
var ErrRejoin = errors.New("this node is to join anew")

// ErrRemoved: the others have gone on without this node: it was removed, or another disk took its
// place.
var ErrRemoved = errors.New("the ensemble has no place for this node's disk any more")

// ReadDisk reads the file, or makes one for an empty directory, and does what it says about the log
// before the log is opened.
func ReadDisk(in Directory) (Disk, error) {
	name := path.Join(in.Path, diskFile)
	if in.Files == nil {
		in.Files = smallfile.NewDir(in.FS, in.Path, in.Log)
	}
	in.Files.Verify(Protected)
	b, err := Protected.Read(in.FS, in.Path)
	if errors.Is(err, vfs.ErrNotExist) {
		return newDisk(in, Disk{})
	}
	d := Disk{in: in}
	if err == nil {
		err = json.Unmarshal(b, &d)
	}
	if err != nil {
		return d, fmt.Errorf("read %s: %w", name, err)
	}
	if d.Rejoin == "" {
		return d, nil
	}
	in.Log.Warn("the log is set aside, and this node joins anew", "reason", d.Rejoin, "aside", path.Join(in.Path, AsideDir))
	if err := in.setAside(); err != nil {
		return d, fmt.Errorf("set the log aside: %w", err)
	}
	if d.Corrupt {
		return newDisk(in, Disk{Corrupt: true, Servers: d.Servers, Changed: d.Changed, Keys: d.Keys})
	}
	return newDisk(in, Disk{Left: d.Left})
}

// newDisk names the disk. d is what it keeps of the one before.
func newDisk(in Directory, d Disk) (Disk, error) {
	var name [16]byte
	if _, err := io.ReadFull(in.Random, name[:]); err != nil {
		return Disk{}, fmt.Errorf("name this disk: %w", err)
	}
	d.Name, d.in = hex.EncodeToString(name[:]), in
	if err := in.FS.MkdirAll(in.Path); err != nil {
		return d, fmt.Errorf("make the ensemble's directory: %w", err)
	}
	return d, d.Write()
}

// Write puts the file in its place, durably.
func (d *Disk) Write() error {
	b, err := json.Marshal(d)
	if err != nil {
		return fmt.Errorf("write %s: %w", diskFile, err)
	}
	return d.in.Files.Write(Protected, b)
}

// Discard has the node's log set aside at its next start, which joins the others anew. The node
// must not run.
func (d *Disk) Discard() error {
	if _, err := d.in.FS.Stat(path.Join(d.in.Path, raftlog.Directories[0])); err != nil {
		return fmt.Errorf("there is no log to discard: this node joins the others as it is: %w", err)
	}
	d.Rejoin, d.Left, d.Corrupt = "its operator discards what it holds", d.Ensemble, false
	return d.Write()
}

// Recall reconciles the file with what the log's recovery found. It tells whether this node is a
// member already; one that is not has to ask the others first.
func (d *Disk) Recall(server uint64, fresh bool) (bool, error) {
	switch {
	case !fresh && d.Begun:
		return true, nil
	case !fresh: // a log from before there was such a file
		d.Raft, d.Begun = quorum.RaftID(server, 0), true
		return true, d.Write()
	case d.Begun:
		d.in.Log.Warn("this node had a log and has none any more: it joins anew", "dir", d.in.Path)
		lost, err := newDisk(d.in, Disk{})
		*d = lost
		return false, err
	}
	return false, nil
}

// hear notes the disk of a server. It reports whether that is new.
func (d *Disk) hear(server uint64, disk string) bool {
	if d.Heard[server] == disk || disk == "" || len(d.Heard) >= quorum.ServersMax {
		return false
	}
	if d.Heard == nil {
		d.Heard = map[uint64]string{}
	}
	d.Heard[server] = disk
	return true
}

// AsideDir holds the last log that was set aside, for people to look at.
const AsideDir = "aside"

// setAside moves the log and the snapshots away. What was set aside before is removed. It may be
// repeated.
func (in Directory) setAside() error {
	aside := path.Join(in.Path, AsideDir)
	if err := in.FS.MkdirAll(aside); err != nil {
		return err
	}
	for _, name := range raftlog.Directories {
		from, to := path.Join(in.Path, name), path.Join(aside, name)
		if _, err := in.FS.Stat(from); errors.Is(err, vfs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		if err := vfs.RemoveAll(in.FS, to); err != nil {
			return err
		}
		if err := in.FS.Rename(from, to); err != nil {
			return err
		}
	}
	return errors.Join(in.FS.SyncDir(aside), in.FS.SyncDir(in.Path))
}

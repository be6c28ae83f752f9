package membership

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/storage/quarantine"
	"cairn/engine/storage/smallfile"
	"cairn/platform/vfs"
)

// diskFile is the file next to the log that holds this directory's raft id. It is written before
// the log's first record. So if the file says that the node has started raft (Disk.Begun) but there
// is no log, the log was lost.
const diskFile = "member.json"

// Disk is the content of member.json: the identity of this node's ensemble directory, which this
// package calls its disk.
type Disk struct {
	// Name identifies this directory, and is generated randomly while the directory is empty. A
	// raft id belongs to the one directory that stores the entries acknowledged under that id. So a
	// directory with a different name is a different raft member, even on the same server.
	Name string `json:"disk"`
	// Raft is the raft id. It is set together with Begun, when the node starts taking part in raft.
	Raft  uint64 `json:"raft,omitempty"`
	Begun bool   `json:"begun,omitempty"`
	// EmptyPeers maps server ids to the random names (see Name) of the data directories that were
	// empty at the same time as this directory. As far as this node knows, those are the ensemble's
	// initial members. Each name is saved before this node responds to that server.
	EmptyPeers map[uint64]string `json:"heard,omitempty"`
	// Ensemble is the id of the ensemble that this data directory belongs to, once it is known.
	Ensemble string `json:"ensemble,omitempty"`
	// Rejoin, if set, makes the node move its log to AsideDir at the next start, and rejoin with an
	// empty log and a new raft id. The value is the reason.
	Rejoin string `json:"rejoin,omitempty"`
	// Left is the id of this node's previous ensemble, if the operator discarded that ensemble's
	// data on this node. The node prefers to join a different ensemble if it can find one.
	Left string `json:"left,omitempty"`
	// Servers, Changed and Keys are copied from the tree: the server configuration, whether it has
	// changed since bootstrap, and the servers' keys. They are used if the log is corrupt (see
	// corrupt.go).
	Servers string          `json:"servers,omitempty"`
	Changed bool            `json:"changed,omitempty"`
	Keys    json.RawMessage `json:"keys,omitempty"`
	// Corrupt means that the log was, or will be, set aside because it was corrupt, rolled back or
	// diverged. The node then looks empty, but an ensemble already exists, so the node must not take
	// part in bootstrapping a new one.
	Corrupt bool `json:"corrupt,omitempty"`
	// Existing means that this directory is empty, and that the node has evidence of an existing
	// ensemble (see existing.go).
	Existing bool `json:"existing,omitempty"`
	// Incidents are those that this node has detected, and not yet written to the tree.
	Incidents quorum.Incidents `json:"incidents,omitempty"`
	// Fence is set once this node knows that its ensemble was recovered without it.
	Fence Fence `json:"fence,omitzero"`

	in        Directory
	unwritten bool // some fields have changed since the file was written
}

// Directory is the ensemble's directory, with the dependencies needed to maintain member.json.
type Directory struct {
	FS     vfs.FS
	Path   string
	Random io.Reader
	Log    *slog.Logger
	// Files coordinates writes of member.json with the background verification of that file. It is
	// nil if the caller does not verify the file.
	Files *smallfile.Dir
}

// Protected describes member.json to package smallfile, which verifies and repairs it.
var Protected = smallfile.File{
	Name: diskFile, BytesMax: 64 << 10,
	Validate: func(b []byte) error { return json.Unmarshal(b, new(Disk)) },
	Remedy:   "make sure that the other nodes have a quorum, move the directory that holds the file away, and start the node again",
}

// ErrRejoin means that this node cannot continue with its log, and has noted that in member.json.
// When the ensemble is reopened, the node moves the log to AsideDir and rejoins as a new raft
// member, unless a Fence makes it wait for an admin. The wrapping error gives the reason.
var ErrRejoin = errors.New("this node must rejoin the cluster")

// ErrRemoved means that this node was removed from the ensemble, or was replaced by a node with the
// same server id and a different data directory.
var ErrRemoved = errors.New("this node's disk is no longer a member of the cluster")

// ReadDisk reads member.json, or creates it in an empty directory. If the file says that the node
// must rejoin the ensemble, ReadDisk moves the log to AsideDir. ReadDisk must therefore be called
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
	aside, err := d.asideDir()
	if err == nil {
		in.Log.Warn("setting the raft log aside and rejoining the cluster", "reason", d.Rejoin, "aside", aside)
		err = in.setAside(aside)
	}
	if err != nil {
		return d, fmt.Errorf("move the raft log aside in order to rejoin: %w", err)
	}
	if d.Corrupt {
		return newDisk(in, Disk{Corrupt: true, Servers: d.Servers, Changed: d.Changed, Keys: d.Keys, Incidents: d.Incidents})
	}
	incidents := slices.DeleteFunc(d.Incidents, func(i quorum.Incident) bool { return !i.Recovery })
	return newDisk(in, Disk{Left: d.Left, Existing: d.Existing || d.Ensemble != "", Incidents: incidents})
}

// newDisk gives the data directory a new identity: it generates a new random name and writes
// member.json. The argument d holds the fields to keep from the previous identity.
func newDisk(in Directory, d Disk) (Disk, error) {
	var name [16]byte
	if _, err := io.ReadFull(in.Random, name[:]); err != nil {
		return Disk{}, fmt.Errorf("generate a random name for the raft log's directory: %w", err)
	}
	d.Name, d.in = hex.EncodeToString(name[:]), in
	if err := in.FS.MkdirAll(in.Path); err != nil {
		return d, fmt.Errorf("create the raft log's directory: %w", err)
	}
	return d, d.Write()
}

// Write replaces member.json atomically and durably.
func (d *Disk) Write() error {
	b, err := json.Marshal(d)
	if err != nil {
		return fmt.Errorf("write %s: %w", diskFile, err)
	}
	return d.in.Files.Write(Protected, b)
}

// Discard makes the node move its log to AsideDir at the next start, and rejoin with an empty log
// as a new raft member. The node must be stopped.
func (d *Disk) Discard() error {
	if _, err := d.in.FS.Stat(path.Join(d.in.Path, raftlog.Directories[0])); err != nil {
		return fmt.Errorf("there is no log to discard; this node can join the cluster as it is: %w", err)
	}
	d.reportUnrecovered(d.Fence.End, d.Fence.Committed)
	d.Rejoin, d.Left, d.Corrupt = "the operator discarded this node's znodes", d.Ensemble, false
	return d.Write()
}

// Recall reconciles member.json with the recovered log. The fresh argument is true if the log is
// empty. Recall reports whether this node is already a member; if not, the node must first contact
// the other servers.
func (d *Disk) Recall(server uint64, fresh bool) (bool, error) {
	switch {
	case !fresh && d.Begun:
		return true, nil
	case !fresh: // the log was written by a build without member.json
		d.Raft, d.Begun = quorum.RaftID(server, 0), true
		return true, d.Write()
	case d.Begun:
		d.in.Log.Warn("this node's raft log is missing; rejoining the cluster as a new member", "dir", d.in.Path)
		lost, err := newDisk(d.in, Disk{Existing: d.Ensemble != ""})
		*d = lost
		return false, err
	}
	return false, nil
}

// addEmptyPeer saves the name of a server's empty data directory in d.EmptyPeers, and reports
// whether the map changed.
func (d *Disk) addEmptyPeer(server uint64, disk string) bool {
	if d.EmptyPeers[server] == disk || disk == "" || len(d.EmptyPeers) >= quorum.ServersMax {
		return false
	}
	if d.EmptyPeers == nil {
		d.EmptyPeers = map[uint64]string{}
	}
	d.EmptyPeers[server] = disk
	return true
}

// AsideDir is the subdirectory to which a node moves its log when it abandons the log and rejoins.
// Only the last such log is kept, for inspection by operators.
const AsideDir = "aside"

// asideDir returns the directory for the log that the node abandons. A diverged log has the only copy
// of acknowledged writes, so it goes to the quarantine, where the next rejoin does not replace it.
func (d *Disk) asideDir() (dir string, err error) {
	i := slices.IndexFunc(d.Incidents, func(i quorum.Incident) bool { return i.Kind == quorum.IncidentDiverged && i.Kept == "" })
	if i < 0 {
		return path.Join(d.in.Path, AsideDir), nil
	}
	d.Incidents[i].Kept, err = quarantine.Directory(d.in.FS, d.in.Path, fmt.Sprintf("diverged-%.8s", d.Name))
	return d.Incidents[i].Kept, err
}

// setAside moves the log and the snapshots to a directory, replacing its previous contents. It is
// idempotent.
func (in Directory) setAside(aside string) error {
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

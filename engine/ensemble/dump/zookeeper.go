package dump

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkdata"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// ErrNothing means that a directory contains no ZooKeeper data.
var ErrNothing = errors.New("no ZooKeeper data")

// Report describes what was read from a backup or from ZooKeeper's data files, and what was
// skipped.
type Report struct {
	// Snapshot is the name of the ZooKeeper snapshot file that was used. It is empty if the input
	// was a stream. Logs and Transactions count the log files and transactions that were replayed
	// onto the snapshot.
	Snapshot     string
	Logs         int
	Transactions int
	// Zxid is the zxid of the last transaction.
	Zxid  int64
	Nodes int
	// Ephemerals counts the ephemeral znodes, which are skipped because their sessions are gone.
	Ephemerals int64
	// Sessions counts the sessions in the snapshot.
	Sessions int
	// Reserved counts the znodes skipped because they are in /cairn or under /zookeeper/config.
	Reserved int
	// Own holds cairn's internal znodes (ACLs, quotas and users) from the backup's trailer.
	Own []Own
	// Notes holds further remarks for the user.
	Notes []string
}

// snapshotsTried is the maximum number of snapshots to try, newest first.
const snapshotsTried = 100

// FromZooKeeper reads the data of a stopped ZooKeeper server. The argument dir is the server's
// dataDir, or the version-2 directory inside dataDir. The argument logs is the server's dataLogDir,
// or empty if the logs are in dataDir too. The newest intact snapshot is loaded, and the
// transaction logs are replayed onto it. Ephemeral znodes, sessions, /zookeeper/config and /cairn
// are skipped.
func FromZooKeeper(fs vfs.FS, dir, logs string, bytesMax int64) (*znode.Backup, Report, error) {
	dir = versioned(fs, dir)
	if logs == "" {
		logs = dir
	} else {
		logs = versioned(fs, logs)
	}
	snapshots, err := numbered(fs, dir, "snapshot")
	if err != nil {
		return nil, Report{}, fmt.Errorf("%w in %s: %w", ErrNothing, dir, err)
	}
	files, err := numbered(fs, logs, "log")
	if err != nil {
		return nil, Report{}, fmt.Errorf("%w in %s: %w", ErrNothing, logs, err)
	}
	switch {
	case len(snapshots) == 0 && len(files) == 0:
		return nil, Report{}, fmt.Errorf("%w in %s: specify the dataDir from zoo.cfg, and the dataLogDir if one is set", ErrNothing, dir)
	case len(snapshots) == 0:
		return nil, Report{}, fmt.Errorf("%w in %s: found transaction logs but no snapshot, so ZooKeeper would not start either; start ZooKeeper "+
			"once with -Dzookeeper.snapshot.trust.empty=true to write a snapshot", ErrNothing, dir)
	}
	var report Report
	slices.Reverse(snapshots)
	for _, s := range snapshots[:min(len(snapshots), snapshotsTried)] {
		tree, err := openSnapshot(fs, dir, s, bytesMax)
		if errors.Is(err, zkdata.ErrDamaged) || errors.Is(err, errSnappy) {
			report.Notes = append(report.Notes, fmt.Sprintf("skipped %s: %v", s.name, err))
			continue
		}
		if err != nil {
			return nil, report, err
		}
		report.Snapshot = s.name
		if err := replay(fs, logs, files, s.zxid+1, tree, &report); err != nil {
			return nil, report, err
		}
		return fromTree(tree, report)
	}
	return nil, report, fmt.Errorf("no intact snapshot in %s: %s: %w", dir, strings.Join(report.Notes, "; "), zkdata.ErrDamaged)
}

// versioned returns the version-2 subdirectory in which ZooKeeper keeps its files, or dir itself if
// it has no such subdirectory.
func versioned(fs vfs.FS, dir string) string {
	if in := path.Join(dir, "version-2"); path.Base(dir) != "version-2" {
		if info, err := fs.Stat(in); err == nil && info.IsDir {
			return in
		}
	}
	return dir
}

// file is a snapshot or log file, with the zxid from its name.
type file struct {
	name string
	zxid int64
	size int64
}

// numbered lists the files named prefix.<zxid in hex>, sorted by zxid. A compressed snapshot has a
// further suffix that names its compression.
func numbered(fs vfs.FS, dir, prefix string) ([]file, error) {
	infos, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	var files []file
	for _, info := range infos {
		parts := strings.Split(info.Name, ".")
		if info.IsDir || len(parts) < 2 || parts[0] != prefix {
			continue
		}
		if zxid, err := strconv.ParseInt(parts[1], 16, 64); err == nil && zxid >= 0 {
			files = append(files, file{info.Name, zxid, info.Size})
		}
	}
	slices.SortStableFunc(files, func(a, b file) int { return int(min(max(a.zxid-b.zxid, -1), 1)) })
	return files, nil
}

var errSnappy = errors.New("snappy-compressed snapshots are not supported: start ZooKeeper once without -Dzookeeper.snapshot.compression.method=snappy to write an uncompressed snapshot")

func openSnapshot(fs vfs.FS, dir string, s file, bytesMax int64) (*zkdata.Tree, error) {
	if strings.HasSuffix(s.name, ".snappy") {
		return nil, errSnappy
	}
	f, err := fs.Open(path.Join(dir, s.name), vfs.ReadOnly)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", s.name, err)
	}
	defer f.Close()
	r, err := Reader(f)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", s.name, err)
	}
	if strings.HasSuffix(s.name, ".gz") {
		if r, err = gzip.NewReader(r); err != nil {
			return nil, fmt.Errorf("%s: %w: %w", s.name, zkdata.ErrDamaged, err)
		}
	}
	t, err := zkdata.ReadSnapshot(&gzipErrorReader{r}, bytesMax)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.name, err)
	}
	t.Zxid = s.zxid
	return t, nil
}

// gzipErrorReader wraps gzip's header and checksum errors in zkdata.ErrDamaged.
type gzipErrorReader struct{ r io.Reader }

func (u *gzipErrorReader) Read(p []byte) (int, error) {
	n, err := u.r.Read(p)
	if errors.Is(err, gzip.ErrChecksum) || errors.Is(err, gzip.ErrHeader) {
		err = fmt.Errorf("%w: %w", zkdata.ErrDamaged, err)
	}
	return n, err
}

// replay applies the logged transactions from the given zxid onward. It reads every log file that
// starts at or after that zxid, and also the last file that starts before it.
func replay(fs vfs.FS, dir string, files []file, from int64, t *zkdata.Tree, report *Report) error {
	first := 0
	for i, f := range files {
		if f.zxid < from {
			first = i
		}
	}
	for i, l := range files[first:] {
		last := first+i == len(files)-1
		end, err := replayFile(fs, dir, l, from, t)
		if err != nil {
			return fmt.Errorf("%s: %w; ZooKeeper would not start from this log either: truncate the log at that point with ZooKeeper's TxnLogToolkit", l.name, err)
		}
		if end.Torn && end.Last == 0 && !last {
			return fmt.Errorf("%s: %w: the header is incomplete, although later logs exist", l.name, zkdata.ErrDamaged)
		}
		if end.Torn {
			report.Notes = append(report.Notes, l.name+" ends with an incomplete transaction, which is normal after a crash; the transactions before it were imported")
		}
		report.Logs++
		report.Transactions += end.Replayed
	}
	return nil
}

func replayFile(fs vfs.FS, dir string, l file, from int64, t *zkdata.Tree) (zkdata.LogEnd, error) {
	f, err := fs.Open(path.Join(dir, l.name), vfs.ReadOnly)
	if err != nil {
		return zkdata.LogEnd{}, fmt.Errorf("open: %w", err)
	}
	defer f.Close()
	r, err := Reader(f)
	if err != nil {
		return zkdata.LogEnd{}, fmt.Errorf("open: %w", err)
	}
	return t.Replay(r, from)
}

// configPath is the znode that lists the servers of the ZooKeeper ensemble that the data came from.
// It is not imported, because that list does not apply to this cluster.
const configPath = "/zookeeper/config"

// fromTree converts a ZooKeeper tree to a backup.
func fromTree(t *zkdata.Tree, report Report) (*znode.Backup, Report, error) {
	report.Zxid, report.Sessions = t.Zxid, t.Sessions
	if t.Zxid < 0 || t.Zxid >= znode.BackupZxidMax {
		return nil, report, fmt.Errorf("%w: the last zxid %#x is out of range", zkdata.ErrDamaged, uint64(t.Zxid))
	}
	b := znode.NewBackup(t.Zxid, 0)
	for _, name := range t.Paths() {
		n := t.Node(name)
		if name == configPath {
			continue
		}
		if znode.SurvivesRestore(name) {
			report.Reserved++
			continue
		}
		node := znode.Node{
			Path: name, Data: n.Data, ACL: n.ACL, Kind: znode.Persistent,
			Czxid: n.Czxid, Mzxid: n.Mzxid, Pzxid: n.Pzxid, Ctime: n.Ctime, Mtime: n.Mtime,
			Version: n.Version, Cversion: n.Cversion, Aversion: n.Aversion,
		}
		switch kind, ttl := znode.DecodeOwner(n.Owner, true, false); kind {
		case znode.OwnerVoid:
		case znode.OwnerContainer:
			node.Kind = znode.Container
		case znode.OwnerTTL:
			node.Kind, node.TTLMs = znode.TTL, ttl
		default:
			report.Ephemerals++
			continue
		}
		if err := b.Add(node); err != nil {
			return nil, report, fmt.Errorf("%w: %w", zkdata.ErrDamaged, err)
		}
	}
	b.LeftOut(report.Ephemerals)
	report.Nodes = b.Nodes()
	return b, report, nil
}

// SnapshotName returns the file name that ZooKeeper expects for a snapshot at zxid.
func SnapshotName(zxid int64) string { return "snapshot." + strconv.FormatInt(zxid, 16) }

// WriteZooKeeper writes a backup as a snapshot from which ZooKeeper 3.8 or 3.9 can start.
// /zookeeper/config is written in its initial, empty state, for ZooKeeper to fill in.
func WriteZooKeeper(w io.Writer, b *znode.Backup) error {
	return zkdata.WriteSnapshot(w, b.Zxid(), func(visit func(string, *zkdata.Node) bool) {
		b.Walk(func(n znode.Node) bool {
			out := &zkdata.Node{
				Data: n.Data, ACL: n.ACL, Czxid: n.Czxid, Mzxid: n.Mzxid, Pzxid: n.Pzxid, Ctime: n.Ctime, Mtime: n.Mtime,
				Version: n.Version, Cversion: n.Cversion, Aversion: n.Aversion,
			}
			switch n.Kind {
			case znode.Container:
				out.Owner = znode.ContainerOwner
			case znode.TTL:
				out.Owner = znode.EncodeTTL(n.TTLMs)
			}
			more := visit(n.Path, out)
			if more && n.Path == path.Dir(configPath) {
				more = visit(configPath, &zkdata.Node{Data: []byte{}, ACL: jute.ReadACL(), Aversion: -1})
			}
			return more
		})
	})
}

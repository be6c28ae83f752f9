package floor

import (
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"cairn/engine/control/doctor"
	"cairn/platform/vfs"
)

const (
	// FileName is the file in the data directory that holds Commit once the node has served in a
	// cluster with this floor. Older releases ignore the file. If it is lost, the next start only
	// queries the peers again.
	FileName     = "floor"
	fileContent  = Commit + "\n"
	fileBytesMax = 64

	// logPause is the minimum interval between two log lines about one node.
	logPause = 10 * time.Minute
	// refusalLife is how long a refusal shows that an older node runs. Such a node redials every
	// few seconds.
	refusalLife = time.Minute
)

// HasJoined reports whether the node with this data directory has served in a cluster with this
// floor.
func HasJoined(fs vfs.FS, dir string) bool {
	b, err := vfs.ReadFile(fs, path.Join(dir, FileName), fileBytesMax)
	return err == nil && string(b) == fileContent
}

// Guard is the link.Floor of a running node. It is safe for concurrent use. Failed and MarkJoined
// also accept a nil Guard.
type Guard struct {
	releases
	fs  vfs.FS
	dir string
	log *slog.Logger

	mu        sync.Mutex // protects the fields below
	joined    bool
	failure   error                // the first refusal before the node has joined
	loggedAt  map[uint64]time.Time // by peer
	refusedAt map[uint64]time.Time // by peer
}

// NewGuard returns the guard of the node with the given data directory.
func NewGuard(fs vfs.FS, dir string, log *slog.Logger) *Guard {
	return &Guard{fs: fs, dir: dir, log: log, joined: HasJoined(fs, dir), loggedAt: map[uint64]time.Time{}, refusedAt: map[uint64]time.Time{}}
}

// Refuse implements link.Floor.
func (g *Guard) Refuse(node uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.joined && g.failure == nil {
		g.failure = &OlderError{Node: node}
	}
	g.refusedAt[node] = time.Now()
	if at, logged := g.loggedAt[node]; logged && time.Since(at) < logPause {
		return
	}
	g.loggedAt[node] = time.Now()
	g.log.Error("refusing a node that runs a release older than "+Commit+"; upgrade that node", "node", node)
}

// Failed returns an *OlderError if the node has met an older peer before it has ever joined.
func (g *Guard) Failed() error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.failure
}

// Facts implements health.FactSource.
func (g *Guard) Facts() func(*doctor.Facts) {
	g.mu.Lock()
	defer g.mu.Unlock()
	var running []uint64
	for node, at := range g.refusedAt {
		if time.Since(at) < refusalLife {
			running = append(running, node)
		}
	}
	slices.Sort(running)
	return func(f *doctor.Facts) { f.Older = doctor.OlderNodes{IDs: running, Floor: Commit} }
}

// MarkJoined records that the node serves. The link has then accepted a quorum of its peers.
func (g *Guard) MarkJoined() {
	if g == nil {
		return
	}
	g.mu.Lock()
	first := !g.joined && g.failure == nil
	g.joined = g.failure == nil
	g.mu.Unlock()
	if !first {
		return
	}
	if err := vfs.WriteFile(g.fs, path.Join(g.dir, FileName), []byte(fileContent)); err != nil {
		g.log.Warn("cannot record that this node has served with this release; the next start will query the other nodes again", "error", err)
	}
}

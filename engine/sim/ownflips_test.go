package sim

import (
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/smallfile"
	"cairn/platform/timetest"
	"cairn/platform/vfs"
)

// ownFlips corrupts the files of a node that are not below a Kafka log directory, while the node runs
// and while it is down. Every file is hit once at most, so a good copy always exists. Once in a run,
// more bits of a segment or snapshot are inverted than a checksum can correct.
type ownFlips struct {
	f       *faults
	hit     map[ownFile]bool
	garbled *nodeID
}

type ownFile struct {
	node uint64
	name string // without the directory, which changes at each crash
}

// start turns the fault on for a third of the seeds.
func (o *ownFlips) start(f *faults) {
	if cfg := &f.w.cfg; cfg.seed%3 == 1 && !cfg.power && !cfg.journal && cfg.bug == nil {
		o.f, o.hit = f, map[ownFile]bool{}
		o.schedule()
	}
}

func (o *ownFlips) schedule() {
	o.f.w.sched.After(o.f.duration(600*time.Millisecond), "flip", func() {
		if !o.f.ended {
			o.flip()
			o.schedule()
		}
	})
}

func (o *ownFlips) flip() {
	w, r := o.f.w, o.f.w.rand()
	b := w.nodes[w.ids[r.IntN(len(w.ids))]]
	fs := timetest.Disks{Real: w.dir, OS: vfs.OS(), Mem: b.mem}
	var files []vfs.Info
	for _, dir := range []string{dataDir, b.dir, b.dir + "/snap", b.dir + "/wal"} {
		entries, _ := fs.List(dir) // a lost disk has none
		for _, e := range entries {
			if e.Size > 0 && !strings.HasSuffix(e.Name, ".tmp") && !o.hit[ownFile{b.id, e.Name}] {
				files = append(files, vfs.Info{Name: path.Join(dir, e.Name), Size: e.Size})
			}
		}
	}
	if len(files) == 0 || b.bootstrap != nil {
		return
	}
	i := r.IntN(len(files))
	if o.garbled == nil && len(files) > 1 && r.IntN(3) == 0 {
		i = len(files) - 2 // mostly the last full segment, which no snapshot may cover yet
	}
	name, position := files[i].Name, int64(r.Uint32())%files[i].Size
	o.hit[ownFile{b.id, path.Base(name)}] = true
	bit, bytes := r.UintN(8), int64(1)
	// Garbage in the last segment may look like a torn write, and a lost disk is a second lost copy.
	proven := strings.HasSuffix(name, ".snap") || path.Base(path.Dir(name)) == "wal" && i < len(files)-1
	switch {
	case proven && o.garbled == nil && o.f.counts["lost disk"] == 0 && (i == len(files)-2 || r.IntN(4) == 0):
		o.garbled, bytes = b, min(2+r.Int64N(500), files[i].Size-position)
		o.f.count("own file garbled", b.id, path.Base(name))
	case strings.HasSuffix(name, smallfile.CopySuffix): // never the bit that the file itself has lost
		bit = 7
	case !strings.HasPrefix(path.Base(name), "0"):
		bit %= 7
	}
	o.f.count("own file flipped", b.id, path.Base(name))
	for at := position; at < position+bytes; at++ {
		if err := vfs.FlipBit(fs.Of(name), name, at, bit); err != nil {
			w.failf("%v", err)
		}
	}
	o.expose(b, bytes > 1)
}

// expose has the node find the corruption by a scrub or by a restart, or leaves it for later.
func (o *ownFlips) expose(b *nodeID, garbled bool) {
	switch choice := o.f.w.rand().IntN(4); {
	case b.proc == nil || b.stopping:
	case choice == 0 || garbled && choice < 3:
		b.kill()
		o.f.w.restart(b)
	case choice > 1:
		b.proc.VerifyOwnFiles(func(damage.Result) {})
	}
}

// excuses reports whether a node has ended so that it can be opened with its repaired log.
func (o *ownFlips) excuses(b *nodeID, err error) bool {
	if b != o.garbled || !errors.Is(err, ensemble.ErrRejoin) {
		return false
	}
	o.f.count("log salvaged or set aside", b.id)
	return true
}

// corruptedStream reports whether err is the rejection of a snapshot that was corrupted on the sender,
// after the sender had verified it.
func (o *ownFlips) corruptedStream(sender *nodeID, err error) bool {
	var corrupt *raftlog.CorruptError
	if !errors.As(err, &corrupt) {
		return false
	}
	index, _, _ := strings.Cut(path.Base(corrupt.File), ".")
	return o.hit[ownFile{sender.id, index + ".snap"}]
}

// judge checks that one scrub leaves no file of any node corrupt.
func (o *ownFlips) judge() {
	if o.f == nil {
		return
	}
	w := o.f.w
	for _, id := range w.ids {
		p := w.nodes[id].proc
		if w.failure != "" || p == nil {
			return
		}
		scrub := func() []damage.Report {
			var result *damage.Result
			p.VerifyOwnFiles(func(r damage.Result) { result = &r })
			if !w.runUntil(quietMax, func() bool { return result != nil }) {
				w.failf("node %d does not finish a scrub of its own files", id)
				return nil
			}
			return result.Reports
		}
		scrub()
		repaired := w.runUntil(quietMax, func() bool {
			return !slices.ContainsFunc(p.Ensemble.Damage(), func(r damage.Report) bool { return r.State != damage.Repaired })
		})
		if left := scrub(); !repaired || len(left) > 0 {
			w.failf("node %d has corrupt files after a scrub: %+v, %+v", id, left, p.Ensemble.Damage())
		}
	}
}

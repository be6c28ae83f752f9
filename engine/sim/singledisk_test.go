package sim

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/ensemble/raftlog/powercut"
	"cairn/engine/node"
	"cairn/platform/timetest"
	"cairn/platform/vfs"
)

const (
	// memDevice is the device of all files in a vfs.Mem.
	memDevice = 1
	// filledDiskBytes is the size of a disk that another program fills.
	filledDiskBytes = 256 << 20
	fillerFile      = "/other-program.log"
	fileBytesMax    = 1 << 30
)

// diskFault is the state of a faulty disk.
type diskFault struct {
	// small means that the disk is too small. Otherwise another program fills it.
	small bool
	// ensembleToo means that the raft log is on the full disk, and not only the log directory.
	ensembleToo bool
	// olderFiles lists the files and directories that were replaced by older copies.
	olderFiles []string
}

// sharedDisk reports the space of the node's simulated disk for the raft log too, while shared
// returns true. Otherwise the raft log's disk is empty, whatever the real machine's is.
type sharedDisk struct {
	timetest.Disks
	shared func() bool
}

// Usage implements vfs.FS.
func (d sharedDisk) Usage(dir string) (vfs.Usage, error) {
	switch {
	case !strings.HasPrefix(dir, d.Real):
		return d.Mem.Usage(dir)
	case d.shared():
		return d.Mem.Usage("/")
	}
	return vfs.Usage{Total: 1 << 40, Free: 1 << 40, Device: memDevice + 1}, nil
}

// disk returns the file system of a node's next process.
func (s *singleFault) disk(b *nodeID) vfs.FS {
	d := timetest.Disks{Real: b.w.dir, OS: vfs.OS(), Mem: b.mem}
	if s == nil {
		return d
	}
	return sharedDisk{d, func() bool { return b == s.faulty && s.disks.ensembleToo }}
}

// prepare allows a process on a faulty disk to fail. It is then restarted, as by a service manager.
func (s *singleFault) prepare(p *process) {
	if s != nil && p.nodeID == s.faulty && (s.kind == olderFiles || s.kind == noSpace) {
		p.doomed = true
	}
}

// open is node.Open, except that a node may fail to start for lack of space. Its process is then
// dead, and is restarted later. Such an Open waits for its components to close, which needs further
// steps, so it runs in its own goroutine.
func (s *singleFault) open(p *process, cfg node.Config) (*node.Node, error) {
	deps := p.deps()
	if s == nil || !p.doomed {
		return node.Open(cfg, deps)
	}
	w, opened := s.w, make(chan *node.Node, 1)
	w.sched.Pass()
	go func() {
		n, err := node.Open(cfg, deps)
		w.sched.Pass()
		defer w.sched.Pass()
		if err == nil {
			opened <- n
			return
		}
		if !errors.Is(err, vfs.ErrNoSpace) {
			w.failf("node %d does not open: %v", p.nodeID.id, err)
		}
		w.faults.count("no space to start", p.nodeID.id, err)
		p.closed = true
		w.sched.After(2*time.Second, "service manager", func() { w.restart(p.nodeID) })
	}()
	synctest.Wait()
	w.sched.Pass()
	if len(opened) > 0 {
		return <-opened, nil
	}
	p.dead = true
	w.ending = append(w.ending, p)
	return nil, nil
}

func (s *singleFault) beginShortage() {
	s.active, s.noticeable, s.disks.ensembleToo = true, true, s.w.rand().IntN(2) == 0
	if p := s.faulty.proc; p != nil {
		s.prepare(p)
	}
}

// shrinkDisk moves the files of the faulty node, which is off, to a disk that they almost fill.
func (s *singleFault) shrinkDisk() {
	w, b, small := s.w, s.faulty, tree{vfs.NewMem(), dataDir}
	s.beginShortage()
	err := small.replaceWith(tree{b.mem, dataDir})
	for _, name := range small.files() {
		if strings.Contains(name, "ballast") { // sized for the old disk
			err = errors.Join(err, small.fs.Remove(path.Join(dataDir, name)))
		}
	}
	usage, usageErr := small.fs.Usage("/")
	if err != nil || usageErr != nil {
		w.failf("copy the disk of node %d: %v", b.id, errors.Join(err, usageErr))
	}
	size := (usage.Total - usage.Free) * uint64(100+w.rand().IntN(20)) / 100
	w.faults.count("small disk", b.id, size, "with the raft log", s.disks.ensembleToo)
	b.mem = small.fs.(*vfs.Mem).CrashAll()
	b.mem.SetCapacity(memDevice, size)
}

// fillDisk lets another program fill the faulty node's disk. The program also takes the space that
// cairn frees: in half of the runs for good, and otherwise while the node runs for a few seconds.
func (s *singleFault) fillDisk() {
	w, r, b := s.w, s.w.rand(), s.faulty
	s.beginShortage()
	greedy := r.IntN(2) == 0
	w.faults.count("full disk", b.id, "refilled", greedy, "with the raft log", s.disks.ensembleToo)
	b.mem.SetCapacity(memDevice, filledDiskBytes)
	var filled int64
	var fill func()
	rounds := 16 // enough to take what the active segments have preallocated
	fill = func() {
		if !s.active {
			return
		}
		n, err := allocateRest(b.mem, filled)
		if filled += n; err != nil {
			w.failf("fill the disk of node %d: %v", b.id, err)
		}
		if b.proc != nil {
			rounds--
		}
		if greedy || rounds > 0 {
			w.sched.After(500*time.Millisecond, "fill", fill)
		}
	}
	fill()
}

// allocateRest extends the filler file by all free space.
func allocateRest(disk *vfs.Mem, from int64) (int64, error) {
	usage, err := disk.Usage("/")
	if err != nil || usage.Free == 0 {
		return 0, err
	}
	f, err := disk.Open(fillerFile, vfs.Create)
	if err != nil {
		return 0, err
	}
	return int64(usage.Free), errors.Join(f.Preallocate(from, int64(usage.Free)), f.Close(), disk.SyncDir("/"))
}

// spaceRecovered reports whether the other program has stopped, and the node has freed enough of its
// preallocated space to keep all its replicas in sync without its reserve.
func (s *singleFault) spaceRecovered() bool {
	if s.kind != noSpace || s.disks.small {
		return false
	}
	usage, err := s.faulty.mem.Usage("/")
	return err == nil && usage.Free > usage.Total/64 && s.w.kafka.inSync()
}

func (s *singleFault) returnSpace() {
	s.disks.ensembleToo = false
	s.faulty.mem.SetCapacity(memDevice, 0)
}

// tree is a directory or a file in a file system.
type tree struct {
	fs   vfs.FS
	root string
}

func (t tree) below(name string) tree { return tree{t.fs, path.Join(t.root, name)} }

// files lists the files in the tree, relative to its root. A tree that does not exist has none.
func (t tree) files() (names []string) {
	infos, _ := t.fs.List(t.root)
	for _, info := range infos {
		if !info.IsDir {
			names = append(names, info.Name)
			continue
		}
		for _, name := range t.below(info.Name).files() {
			names = append(names, path.Join(info.Name, name))
		}
	}
	return names
}

// replaceWith replaces the tree with a copy of another one, or removes it if that does not exist.
func (t tree) replaceWith(old tree) error {
	if err := vfs.RemoveAll(t.fs, t.root); err != nil {
		return err
	}
	info, err := old.fs.Stat(old.root)
	switch {
	case errors.Is(err, vfs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.IsDir:
		content, err := vfs.ReadFile(old.fs, old.root, fileBytesMax)
		return errors.Join(err, t.fs.MkdirAll(path.Dir(t.root)), vfs.WriteFile(t.fs, t.root, content))
	}
	infos, err := old.fs.List(old.root)
	err = errors.Join(err, t.fs.MkdirAll(t.root))
	for _, info := range infos {
		err = errors.Join(err, t.below(info.Name).replaceWith(old.below(info.Name)))
	}
	return err
}

// rollback is a tree and its older copy.
type rollback struct{ now, old tree }

func (r rollback) below(name string) rollback { return rollback{r.now.below(name), r.old.below(name)} }

// changedFiles lists the files that differ from their copies, or that only one side has.
func (r rollback) changedFiles() (changed []rollback) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(r.now.files(), r.old.files()...)))) {
		f := r.below(name)
		now, nowErr := vfs.ReadFile(f.now.fs, f.now.root, fileBytesMax)
		old, oldErr := vfs.ReadFile(f.old.fs, f.old.root, fileBytesMax)
		if nowErr != nil || oldErr != nil || !bytes.Equal(now, old) {
			changed = append(changed, f)
		}
	}
	return changed
}

// copyFiles copies the faulty node's files, while it runs or after a clean stop, and lets the node
// acknowledge more writes. The returned function puts back some or all of the copy.
func (s *singleFault) copyFiles() (restore func()) {
	w, b := s.w, s.faulty
	stopped := w.rand().IntN(3) == 0
	if stopped {
		s.switchOff(b, true)
	}
	w.faults.count("copy of files", b.id)
	mem, dir := b.mem.CrashAll(), fmt.Sprintf("%s/copy%d", w.dir, w.steps)
	if err := powercut.Copy(b.dir, dir, powercut.Tail{}, powercut.Damage{}); err != nil {
		w.failf("%v", err)
	}
	if stopped {
		s.switchOn(b)
		s.awaitHealthy()
	}
	services, copied := w.services(), w.now()
	s.wait(w.faults.duration(4 * time.Second))
	s.poll(2*resumeMax, func() bool {
		w.checkOutages(services, resumeMax)
		return !slices.ContainsFunc(services, func(s *service) bool { return s.since <= copied })
	})
	return func() {
		s.restoreFiles(rollback{tree{b.mem, dataDir}, tree{mem, dataDir}}, rollback{tree{vfs.OS(), b.dir}, tree{vfs.OS(), dir}})
	}
}

// restoreFiles chooses what becomes older. Single files need not cause a finding, because the node
// may rebuild them, as it does an index.
func (s *singleFault) restoreFiles(data, ensemble rollback) {
	w, r := s.w, s.w.rand()
	if w.failure != "" {
		return
	}
	logs := data.below(path.Base(topicsDir))
	var parts []rollback
	var name string
	s.noticeable = true
	switch r.IntN(6) {
	case 0, 1:
		name, parts = "older disk", []rollback{data, ensemble}
	case 2:
		name, parts = "older log directory", []rollback{logs}
	case 3:
		name, parts = "older ensemble directory", []rollback{ensemble}
	case 4:
		name, parts = "older partition", []rollback{logs.below(w.kafka.partitions[r.IntN(len(w.kafka.partitions))].String())}
		s.noticeable = false // the commit journal may still have the records
	default:
		name, parts, s.noticeable = "older files", []rollback{data, data, ensemble}[r.IntN(3)].changedFiles(), false
		r.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		parts = parts[:min(len(parts), 1+r.IntN(8))]
	}
	var names []string
	for _, p := range parts {
		names = append(names, strings.TrimPrefix(p.now.root, w.dir))
		if err := p.now.replaceWith(p.old); err != nil {
			w.failf("restore %s: %v", p.now.root, err)
		}
	}
	s.faulty.mem = s.faulty.mem.CrashAll() // makes the changes durable
	s.disks.olderFiles = append(s.disks.olderFiles, names...)
	w.faults.count(name, s.faulty.id, names)
}

// scrubOlderSegments stands in for the scheduled scrub. An older copy of a sealed segment shows only when
// it is read, and the clients may have passed it. All replicas must be complete afterwards.
func (s *singleFault) scrubOlderSegments() {
	isSegment := func(name string) bool { return strings.HasSuffix(name, ".log") }
	if s != nil && s.w.failure == "" && slices.ContainsFunc(s.disks.olderFiles, isSegment) {
		s.faulty.scrub(s.w)
		s.w.settle()
	}
}

// hasOlderEpochs reports whether a follower has a leader-epoch checkpoint that is older than its log.
// That cannot be told from a bit flip in a batch's epoch, and has the same remedy: see epochFlipped.
func (s *singleFault) hasOlderEpochs(b *nodeID, p partitionName, v *replica.View) bool {
	name := path.Join(topicsDir, p.String(), "leader-epoch-checkpoint")
	return s != nil && b == s.faulty && !v.Leader && slices.Contains(s.disks.olderFiles, name)
}

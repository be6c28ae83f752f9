package move

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/status"
)

var seeds = flag.Uint64("move.seeds", 2, "number of seeds with which each step of each move is interrupted")

type scenario struct {
	name, purpose                 string
	dataDisk, hybrid, largeBlocks bool
}

var scenarios = []scenario{
	{name: "install", purpose: status.PurposeInstall},
	{name: "install on a Pi beside a data disk", purpose: status.PurposeInstall, dataDisk: true, hybrid: true},
	{name: "data disk with large blocks", purpose: status.PurposeData, largeBlocks: true},
	{name: "second data disk", purpose: status.PurposeData, dataDisk: true},
}

// world is a machine in the middle of a move.
type world struct {
	*host
	scenario
	stick, target, twin *memory
	order               Order
	acknowledged        uint64
	committed           bool // a boot has acted on the commit
}

func newWorld(t *testing.T, s scenario, seed uint64) *world {
	h := newHost(t, seed)
	w := &world{host: h, scenario: s, stick: h.stick(s.hybrid)}
	if s.dataDisk {
		h.move(w.stick, status.PurposeData, h.blank("first"))
	}
	w.target, w.twin = h.windows("target"), h.windows("twin")
	if w.twin.writes = 0; s.largeBlocks {
		w.target.BlockSize = 4096
	}
	m := h.snapshot(w.stick)
	d, _ := Named(m.Disks, w.target.Name)
	var err error
	w.order, err = Choose(m, Request{Purpose: s.purpose, Disk: "target", Erase: []string{d.Code(m.System.ID)}}, h.guid())
	must(t, err)
	w.serve()
	return w
}

// serve checks that the mounted file system has all records, and adds one.
func (w *world) serve() {
	if got := w.records(w.data); got != w.acknowledged {
		w.t.Fatalf("the node starts from %s with %d of %d records", w.data, got, w.acknowledged)
	}
	w.acknowledged++
	w.named(w.data.Name).put(w.data.Partition().Offset()+recordsAt, binary.BigEndian.AppendUint64(nil, w.acknowledged))
}

// boot does what PID 1 does on a system disk, and reports whether the node has the move behind it.
func (w *world) boot(system *memory) (done bool, err error) {
	l, err := Resolve(w, system.Name)
	if err != nil {
		return false, err
	}
	if l.Action == Retire {
		w.committed = true
		return w.boot(w.named(l.Disk.Name))
	}
	w.data = l.Disk
	w.serve()
	if w.order.Done(Machine{System: l.From, Data: l.Disk}) {
		w.committed = true
		return true, nil
	}
	if w.committed {
		w.t.Fatalf("%s starts the node after the commit", system)
	}
	m := w.snapshot(system)
	target, err := w.order.Target(m)
	must(w.t, err)
	staged, err := Stage(w, w.order, m, target)
	if err == nil {
		err = w.CopyData(staged)
	}
	if err != nil {
		return false, err
	}
	w.serve() // beside the first pass
	if err := Complete(w, w.order, m, staged); err != nil {
		return false, err
	}
	return w.boot(system)
}

// firmware picks any disk that it can boot.
func (w *world) firmware() *memory {
	bootable := filter(w.Disks(), func(d Disk) bool { return len(d.Table.Partitions) > 0 && d.Table.Partitions[0].Name == gpt.BootName })
	return w.named(bootable[w.random.IntN(len(bootable))].Name)
}

// checkEnd checks the disks after a move.
func (w *world) checkEnd() {
	_, err := w.boot(w.stick)
	must(w.t, err)
	w.reboot(false)
	system := w.stick
	for _, d := range w.disks {
		d.unplugged = d.Serial == "first" && w.purpose == status.PurposeData
	}
	if w.purpose == status.PurposeInstall {
		system, w.target.unplugged = w.target, true
		if l, err := Resolve(w, w.stick.Name); err != nil || l.Action != Retire {
			w.t.Fatalf("the stick alone gives %+v, %v", l, err)
		}
		w.target.unplugged, w.stick.unplugged = false, true
		if !bytes.Equal(w.target.get(bootAt, bootSize+4096), w.stick.get(bootAt, bootSize+4096)) || w.target.Table.Hybrid != w.hybrid {
			w.t.Fatal("the installed system differs from the stick's")
		}
	}
	if done, err := w.boot(system); !done || err != nil {
		w.t.Fatalf("without the old disk: done is %v, %v", done, err)
	}
	if w.twin.writes > 0 || w.target.Table.Damaged || w.target.Table.LargeBlocks != w.largeBlocks {
		w.t.Fatalf("another disk got %d writes; the target's table is %+v", w.twin.writes, w.target.Table)
	}
}

// The power fails at each write and each sync of a move, and then again at random points of the
// recovery. Some failures are reboots that leave the disks their caches.
func TestPowerFailsAtEveryStep(t *testing.T) {
	count, stride := *seeds, 1
	if testing.Short() {
		count, stride = 1, 7
	}
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for seed := range count {
				for step, interrupted := 0, true; interrupted; step += stride {
					interrupted = false
					if !t.Run(fmt.Sprintf("seed %d step %d", seed, step), func(t *testing.T) { interrupted = crash(t, s, seed, step) }) {
						return
					}
					if !interrupted && step < 20 {
						t.Fatalf("the move has only %d steps", step)
					}
				}
			}
		})
	}
}

func crash(t *testing.T, s scenario, seed uint64, step int) (interrupted bool) {
	w := newWorld(t, s, seed<<16|uint64(step))
	w.left = step
	for failures := 0; ; failures++ {
		_, err := w.boot(w.firmware())
		if err == nil {
			w.left = -1
			w.checkEnd()
			return failures > 0
		}
		if !errors.Is(err, errPower) {
			t.Fatal(err)
		}
		if w.reboot(w.random.IntN(4) == 0); failures < 2 {
			w.left = w.random.IntN(10)
		}
	}
}

// The commit is in the stick's cache when the machine reboots, and the power fails after the
// activation.
func TestActivationMakesTheCommitDurable(t *testing.T) {
	for seed := range uint64(5) {
		w := newWorld(t, scenarios[0], seed)
		m := w.snapshot(w.stick)
		staged, err := Stage(w, w.order, m, w.target.Disk)
		must(t, err)
		must(t, w.CopyData(staged))
		must(t, copySystem(w, m.System, staged))
		_, err = w.stick.WriteAt(Forward{Installed: true, Self: m.System.ID, To: w.order.ID}.encode(), dataAt+superblockAt)
		must(t, err)
		_, err = w.boot(w.stick)
		must(t, err)
		w.reboot(false)
		w.checkEnd()
	}
}

func TestFailingTargetIsNotCommitted(t *testing.T) {
	w := newWorld(t, scenarios[0], 1)
	w.target.flip = bootAt + 2000
	if _, err := w.boot(w.stick); err == nil || errors.Is(err, ErrInDoubt) {
		t.Fatalf("got %v, want a failed verification", err)
	}
	w.snapshot(w.stick)
	w.serve()
}

func TestDisconnectedTargetIsNamed(t *testing.T) {
	w := newWorld(t, scenarios[0], 1)
	m := w.snapshot(w.stick)
	w.left, w.target.unplugged = 0, true
	if _, err := Stage(w, w.order, m, w.target.Disk); err == nil || !strings.Contains(err.Error(), "target) was disconnected") {
		t.Errorf("got %v", err)
	}
}

// e2fsck replaces the forward record with a backup of the superblock.
func TestRepairedSuperblockDoesNotReviveOldData(t *testing.T) {
	for purpose, want := range map[string]Action{status.PurposeInstall: Retire, status.PurposeData: Mount} {
		h := newHost(t, 1)
		stick, target := h.stick(false), h.blank("target")
		superblock := stick.get(dataAt+superblockAt, gpt.SectorSize)
		h.move(stick, purpose, target)
		stick.put(dataAt+superblockAt, superblock)
		if l, err := Resolve(h, stick.Name); err != nil || l.Action != want || l.Disk.Name != target.Name {
			t.Errorf("%s: got action %d on %s, %v", purpose, l.Action, l.Disk, err)
		}
	}
}

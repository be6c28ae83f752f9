package appliance

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"cairn/platform/appliance/boot"
	"cairn/platform/appliance/move"
	"cairn/platform/appliance/status"
)

// A move to another disk (package move) runs in two processes. The first copies while its node
// serves, and restarts once the cluster can do without the node. The second copies what has changed
// and commits, before it starts the network or anything else that writes to the data partition.

// errSystemRemoved can occur while a node runs from a data disk.
var errSystemRemoved = errors.New("the system disk was disconnected or has failed: reconnect it, and then run `cairn machine restart`")

// snapshot surveys the machine's disks.
func (m *machine) snapshot() (s move.Machine, err error) {
	s.Disks = m.moves.list(true)
	if s.System, err = move.Named(s.Disks, m.disk.name); err != nil {
		return s, errSystemRemoved
	}
	if s.Data, err = move.Named(s.Disks, m.moves.dataDisk); err != nil {
		return s, err
	}
	if s.System.Role != move.System || s.Data.Role == move.Foreign {
		return s, errors.New("cannot read the partition table of a disk in use")
	}
	s.Used, err = usedBytes()
	return s, err
}

// listDisks lists the disks and the move.
func (m *machine) listDisks() (status.DiskList, error) {
	s, err := m.snapshot()
	if err != nil {
		return status.DiskList{}, err
	}
	list := status.DiskList{Disks: []status.Disk{}, Move: m.moveStatus()}
	for _, d := range s.Disks {
		shown := status.Disk{
			Name: d.Name, Model: d.Model, Serial: d.Serial, Bus: d.Bus, Bytes: d.Size, Holds: d.Holds, System: d.Name == s.System.Name, Data: d.Name == s.Data.Name,
		}
		if !d.Blank && !s.InUse(d) {
			shown.EraseCode = d.Code(s.System.ID)
		}
		list.Disks = append(list.Disks, shown)
	}
	return list, nil
}

func (m *machine) moveStatus() *status.MoveStatus {
	v := &m.moves
	v.mu.Lock()
	defer v.mu.Unlock()
	o := v.state.Order
	if o == nil {
		return v.state.Last
	}
	if v.waiting.Load() {
		return &status.MoveStatus{Purpose: o.Purpose, Disk: o.Disk, State: status.MoveWaiting, Percent: 100}
	}
	return &status.MoveStatus{Purpose: o.Purpose, Disk: o.Disk, State: status.MoveCopying, Percent: int32(min(99, 100*v.done.Load()/max(1, v.total.Load())))}
}

// requestMove handles an admin's request.
func (m *machine) requestMove(q status.MoveRequest) error {
	if err := m.accept(move.Request{Purpose: q.Purpose, Disk: q.Disk, Erase: []string{q.Erase}}); err != nil {
		return err
	}
	m.startCopy()
	return nil
}

var errMoving = errors.New("the machine is moving to another disk: wait until `cairn machine disks` shows the result")

// accept checks a request, and stores it as the order.
func (m *machine) accept(r move.Request) error {
	v := &m.moves
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.state.Order != nil {
		return errMoving
	}
	if err := m.mayMove(); err != nil {
		return err
	}
	s, err := m.snapshot()
	if err != nil {
		return err
	}
	o, err := move.Choose(s, r, randomGUID())
	if err != nil {
		return err
	}
	return v.store(func(state *moveState) {
		state.Order, state.Machine = &o, cmp.Or(state.Machine, m.disk.table.ID.String())
		state.Followed = slices.Concat(state.Followed, move.Keys(s, v.wanted, r.Purpose))
		slices.Sort(state.Followed)
		state.Followed = slices.Compact(state.Followed)
	})
}

// mayMove refuses a move while the machine may next boot another version, which may not support
// moves.
func (m *machine) mayMove() error {
	meta, _ := m.versions.meta() // without a record, nothing is pending
	permanent := m.versions.kept == nil
	select {
	case <-m.versions.kept:
		permanent = true
	default:
	}
	switch {
	case m.boot == nil:
		return errNoBoot
	case !permanent || meta.Trial.Slot != 0:
		return errors.New("the machine may still change to another version: wait until `cairn machine status` shows no trial, or reboot it out of its fallback slot")
	case meta.Reset:
		return errors.New("a factory reset is pending")
	}
	return nil
}

// startCopy runs the first pass of the order beside the node, and then restarts the process.
func (m *machine) startCopy() {
	v := &m.moves
	ctx, cancel := context.WithCancel(m.ending.ctx)
	ended := make(chan struct{})
	v.mu.Lock()
	o := *v.state.Order
	v.cancel, v.ended = cancel, ended
	v.mu.Unlock()
	go func() {
		defer close(ended)
		defer cancel()
		v.ctx, v.alive = ctx, nil
		if err := m.firstPass(o); ctx.Err() != nil {
			return
		} else if err != nil {
			m.conclude(o, err)
			return
		}
		m.log.Info("the copy is ready: the node stops for the last changes as soon as the cluster can tolerate it")
		v.waiting.Store(true)
		if m.health().Joined {
			m.ending.whenSafe(restartNode)
		} else { // a node that is still starting would ignore the signal
			m.ending.now(restartNode)
		}
	}()
}

func (m *machine) firstPass(o move.Order) error {
	s, staged, err := m.stage(o)
	if err == nil && o.CopiesData(s) {
		err = m.moves.CopyData(staged)
	}
	if err != nil {
		return err
	}
	text, err := json.Marshal(copied{o.ID, m.moves.files})
	if err != nil {
		return err
	}
	if len(text) > copiedBytesMax { // the last pass then copies everything
		text, _ = json.Marshal(copied{Order: o.ID})
	}
	return os.WriteFile(copiedFile, text, 0o600)
}

// copiedBytesMax is half of /run.
const copiedBytesMax = 4 << 20

// target returns the disk that the order may erase, and waits a little if that disk is missing.
func (m *machine) target(o move.Order) (s move.Machine, d move.Disk, err error) {
	for began := time.Now(); ; m.ending.wait(drivePoll) {
		if s, err = m.snapshot(); err == nil {
			d, err = o.Target(s)
		}
		if !errors.Is(err, move.ErrMissing) || time.Since(began) > lateDisk || m.moves.ctx.Err() != nil {
			return s, d, cmp.Or(err, m.mayMove())
		}
	}
}

// stage counts an attempt, and prepares the target.
func (m *machine) stage(o move.Order) (move.Machine, move.Disk, error) {
	v := &m.moves
	v.files = nil
	v.done.Store(0)
	s, d, err := m.target(o)
	if err == nil && o.Attempts >= move.AttemptsMax {
		err = fmt.Errorf("the copy was interrupted %d times", o.Attempts)
	}
	if err != nil {
		return s, d, err
	}
	o.Attempts++
	v.mu.Lock()
	err = v.store(func(state *moveState) { state.Order = &o })
	v.mu.Unlock()
	if err = cmp.Or(err, unmountTarget()); err != nil {
		return s, d, err
	}
	m.log.Warn("move: erasing the target", "purpose", o.Purpose, "disk", o.Disk)
	d, err = move.Stage(v, o, s, d)
	return s, d, err
}

// conclude ends an order. A nil error means that it was committed.
func (m *machine) conclude(o move.Order, cause error) {
	last := &status.MoveStatus{Purpose: o.Purpose, Disk: o.Disk, State: status.MoveDone}
	if cause != nil {
		last.State, last.Error = status.MoveFailed, cause.Error()
		m.log.Error("move: failed; the system and the data stay where they were", "purpose", o.Purpose, "error", cause)
		m.report("the move to another disk failed: " + cause.Error())
	} else {
		m.log.Info("move: done", "purpose", o.Purpose, "disk", o.Disk)
	}
	v := &m.moves
	v.mu.Lock()
	defer v.mu.Unlock()
	change := func(state *moveState) { state.Order, state.Last = nil, last }
	if err := v.store(change); err != nil {
		m.log.Error("move: the next boot will retry it", "error", err)
		change(&v.state)
	}
}

// loadMoves reads the order, and the result of its first pass.
func (m *machine) loadMoves() {
	v := &m.moves
	v.wanted = m.settingsStore.settings.Disks
	if err := v.load(); err != nil {
		m.log.Error("cannot read the record of moves to other disks", "error", err)
	}
	text, _ := os.ReadFile(copiedFile) // it exists only after a first pass
	_ = os.Remove(copiedFile)
	if json.Unmarshal(text, &v.first) != nil {
		v.first = copied{}
	}
}

func (m *machine) moveProgress() (boot.Move, error) {
	o := m.moves.order()
	if o == nil || m.moves.committed != boot.NoMove {
		return m.moves.committed, nil
	}
	switch s, err := m.snapshot(); {
	case err != nil:
		return boot.NoMove, err
	case o.Done(s):
		return boot.MoveArrived, nil
	case m.moves.first.Order == o.ID:
		return boot.MoveCopied, nil
	}
	return boot.MoveOrdered, nil
}

func (m *machine) concludeMove() error {
	m.conclude(*m.moves.order(), nil)
	return nil
}

// completeMove lets the boot continue from the old disk if the move fails.
func (m *machine) completeMove() error {
	v, o := &m.moves, *m.moves.order()
	v.ctx, v.files, v.alive = m.ending.ctx, v.first.Files, func() { m.expectProgress(stopMax) }
	v.alive()
	if err := m.lastPass(o, v.first.Order == o.ID); err != nil && m.ending.ctx.Err() == nil {
		m.conclude(o, err)
	}
	v.files, v.first = nil, copied{}
	return nil
}

// lastPass completes an order while no node runs. An error means that the order was not committed.
func (m *machine) lastPass(o move.Order, resumed bool) (err error) {
	endBoot(m.log) // the copy must not look like the disk of a machine that lost power
	var s move.Machine
	var staged move.Disk
	if resumed {
		s, staged, err = m.target(o)
	}
	if err == nil && !o.IsStaged(staged) {
		s, staged, err = m.stage(o)
	}
	if err != nil {
		return err
	}
	m.log.Info("move: copying the last changes", "purpose", o.Purpose, "disk", o.Disk)
	err = move.Complete(&m.moves, o, s, staged)
	if err != nil && !errors.Is(err, move.ErrInDoubt) {
		return err
	}
	m.expectProgress(stopMax)
	m.moves.committed = boot.SystemMoved
	var l move.Location
	if err == nil {
		m.log.Info("move: the copy is verified and committed")
		l, err = move.Resolve(&m.moves, m.disk.name)
	}
	switch {
	case err != nil:
		m.log.Error("move: rebooting to finish", "error", err)
	case l.Action == move.Mount:
		m.moves.committed = boot.DataMoved
	case l.Disk.Name != "":
		if err := ownFirmware.prefer(l.Disk.Table.Partitions[0]); err != nil && bootedFrom("/sys") != "" {
			m.log.Warn("cannot change the firmware's boot order", "error", err)
		}
		m.log.Info("move: cairn is installed, and the machine reboots. Remove the USB stick or SD card", "disk", o.Disk)
	}
	return nil
}

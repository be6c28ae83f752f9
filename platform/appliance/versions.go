package appliance

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/secureboot"
	"cairn/platform/appliance/slot"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/update"
	"cairn/platform/host"
)

// versions drives this machine's A/B updates. Package slot decides which steps to take, and package
// update performs them.
type versions struct {
	owner   *update.Owner // nil if updates are unavailable
	release bundle.Manifest
	booted  slot.Slot
	log     *slog.Logger
	ending  *ending
	// lost means that the running version is on trial (newly installed and not yet accepted), but
	// cannot record whether it has passed. The machine must then reboot, so that the boot loader
	// falls back to the previous version.
	lost bool
	// leaving means that the recovery of an update needs a reboot.
	leaving bool
	// kept is closed when the running version passes its trial. It is nil if the version was
	// permanent at boot, and is never closed if the other slot boots next (see noteFallback).
	kept chan struct{}
	// baseline is the machine's health when an update was installed, or nil; see handOver.
	baseline atomic.Pointer[slot.Health]

	trial  *slot.Probation                // nil unless the running version is on trial; owned by the supervise goroutine
	waits  atomic.Pointer[string]         // what the trial is still waiting for
	failed atomic.Pointer[status.Failure] // why the last update was rolled back, or nil
}

// efiVariables is where the firmware's variables are mounted.
const efiVariables = "/sys/firmware/efi/efivars"

// errNoUpdates is returned on a machine that was not booted from one of its two A/B update slots.
var errNoUpdates = errors.New("this machine cannot be updated: it was not booted by its image's boot loader, or its disk is damaged; see its log for details")

// openVersions recovers from an update that a power failure interrupted. It also determines whether
// the running version is on trial: newly installed, and rolled back unless it proves healthy.
func (m *machine) openVersions() *versions {
	v := &versions{log: m.log, ending: m.ending}
	release, keys, err := bundle.ReadRelease(os.DirFS("/"))
	if err != nil {
		m.log.Error("cannot read the image's release information", "error", err)
		return v
	}
	v.release = release
	if len(keys) == 0 {
		warnOf(m.log, "update-key", []host.Problem{{
			Kind: host.NoUpdateKey, Text: "this machine accepts no update, because its image has no update key; build another image, and flash it with `cairn-image flash --keep-data`",
		}})
	}
	meta, err := os.OpenFile(m.disk.device(m.disk.number(gpt.MetaName)), os.O_RDWR, 0)
	if err != nil {
		m.log.Error("cannot open the META partition: updates are disabled", "error", err)
		return v
	}
	loader, booted := bootLoader("/sys", "/proc")
	v.booted = booted
	v.owner = update.New(update.Config{
		Partition: slot.Partition{Root: bootDir, Meta: meta, Change: m.boot.change}, Loader: loader, Booted: booted,
		Running:  slot.Update{Version: release.Version, Index: release.Index},
		Policy:   bundle.Policy{Keys: keys, Board: release.Board, SizeMax: status.UpdateBytesMax},
		Bootable: func(file string) error { return secureboot.CheckFile(os.DirFS(efiVariables), file) },
	})
	if m.boot == nil || booted == 0 {
		now, _ := v.owner.Meta() // if the META record is unreadable, assume that no version is on trial
		v.lost = isRunningTrial(now.Trial, booted, release.Version)
	}
	if m.boot == nil {
		return v
	}
	plan, err := v.owner.Recover()
	if err != nil {
		m.log.Error("cannot recover from the interrupted update", "error", err)
	}
	if plan.Restart {
		v.leaving = true
		m.ending.set(restartOf(plan))
		return v
	}
	now, _ := v.owner.Meta()
	if f := now.Failure; f.Version != "" || f.Why != "" {
		v.failed.Store(&status.Failure{Version: f.Version, Why: f.Why})
		m.log.Warn("the last update was rolled back", "version", f.Version, "reason", f.Why)
	}
	if booted != 0 && now.Trial.Slot == booted {
		v.trial, v.kept = &slot.Probation{Before: now.Trial.Before}, make(chan struct{})
		v.wait("it has just started")
		m.log.Info("this version is on trial", "version", release.Version)
	}
	return v
}

// isRunningTrial reports whether t, the record of a newly installed update, describes the running
// version. It compares the update's A/B slot with the booted slot or, if the booted slot is
// unknown, compares the version numbers.
func isRunningTrial(t slot.Trial, booted slot.Slot, version string) bool {
	return t.Slot != 0 && (t.Slot == booted || booted == 0 && t.Version == version)
}

func restartOf(p slot.Plan) exitAction {
	if p.Once {
		return rebootTrial
	}
	return reboot
}

// bootLoader detects which boot loader started the machine, and from which slot.
func bootLoader(sys, proc string) (slot.Loader, slot.Slot) {
	if prefix, err := os.ReadFile(filepath.Join(proc, "device-tree/chosen/os_prefix")); err == nil {
		return slot.Tryboot{}, slot.Prefixed(prefix)
	}
	return slot.SystemdBoot{}, slot.Selected(efiText(sys, "LoaderEntrySelected"))
}

func (v *versions) wait(what string) { v.waits.Store(&what) }

// checkTrial keeps or rolls back a version on trial, based on the machine's health.
func (v *versions) checkTrial(up time.Duration, now slot.Health) {
	if v.trial == nil {
		return
	}
	verdict, why := v.trial.Look(up, now)
	if why != "" {
		v.wait(why)
	}
	switch verdict {
	case slot.KeepIt:
		if err := v.owner.Keep(); err != nil {
			v.log.Error("this version passed its trial, but the result cannot be recorded; will retry", "error", err)
			return // the next call retries
		}
		v.trial = nil
		v.waits.Store(nil)
		close(v.kept)
		v.log.Info("this version passed its trial and is now permanent", "version", v.release.Version)
	case slot.ReturnToOld:
		v.goBack(why)
	}
}

// goBack rolls back the running version if it is on trial, and reboots into the previous version.
func (v *versions) goBack(why string) {
	if v.trial == nil {
		return
	}
	v.trial = nil
	v.rollBack(why)
}

// reject is like goBack, but any goroutine may call it.
func (v *versions) reject(why string) {
	if v.waits.Load() != nil {
		v.rollBack(why)
	}
}

func (v *versions) rollBack(why string) {
	plan, err := v.owner.GoBack(why)
	if err != nil {
		v.log.Error("cannot roll back to the previous version", "error", err)
	}
	// Reboot even after an error: the boot loader boots a version on trial only a limited number of
	// times, and then falls back to the previous version.
	if plan.Restart || err != nil {
		v.log.Warn("this version failed its trial: rolling back to the previous version", "reason", why)
		v.ending.now(reboot)
	}
}

// install writes an update, and reboots into it as soon as stopping this node is safe for the
// cluster.
func (v *versions) install(source io.Reader, before slot.Health) error {
	if v.owner == nil || v.booted == 0 {
		return errNoUpdates
	}
	serving := before
	serving.Joined = true // see handOver
	plan, err := v.owner.Install(source, serving)
	if err != nil {
		return err
	}
	v.baseline.Store(&before)
	v.failed.Store(nil)
	v.ending.whenSafe(restartOf(plan))
	return nil
}

// meta returns the update state, which is stored in the raw partition META.
func (v *versions) meta() (slot.Meta, error) {
	if v.owner == nil {
		return slot.Meta{}, errNoUpdates
	}
	return v.owner.Meta()
}

// note applies a change to the update state, which is stored in the raw partition META.
func (v *versions) note(change func(*slot.Meta)) error {
	if v.owner == nil {
		return nil
	}
	return v.owner.Note(change)
}

package slot

import (
	"errors"
	"fmt"
)

// Machine is a snapshot of the boot state, from which the methods below compute update plans.
type Machine struct {
	Loader Loader
	Files  []File // the current files on the boot partition
	Meta   Meta
	Booted Slot // zero if the machine did not boot from a slot

	Running Update // the running image's version; zero if unknown
}

// Plan lists the actions to take, in order.
type Plan struct {
	Steps   []Step
	Restart bool // reboot after the steps
	Once    bool // before rebooting, tell the firmware to try the other slot once
}

// Update identifies a version.
type Update struct {
	Version string
	// Index is the rollback index, which prevents downgrades. A machine refuses an update whose
	// index is lower than that of any version that the machine has kept.
	Index uint64
}

// Reasons to refuse an update.
var (
	ErrOlder  = errors.New("the update is older than this machine accepts")
	ErrTrial  = errors.New("the running version is still on trial: wait until the trial ends")
	ErrNoSlot = errors.New("this machine did not boot from a slot, so it cannot update itself")
)

// Recover returns the plan that finishes an update step that a power failure interrupted, and that
// records whether the last update was kept or rolled back. Execute this plan at every boot, before
// any other operation on the A/B slots.
func (m Machine) Recover() Plan {
	state := m.Loader.States(m.Files)
	own, other := state[m.Booted], state[m.Booted.Other()]
	trial := m.Meta.Trial
	switch {
	case own == Empty:
		return Plan{}
	case trial.Slot == 0 && own == Trying: // the META record was lost during a trial
		next := m.Meta
		next.Trial = Trial{Slot: m.Booted}
		return Plan{Steps: []Step{Record{next}}}
	// No update is in progress, but the machine booted the fallback slot: either the default slot
	// cannot boot, or an operator chose the fallback for one boot.
	case trial.Slot == 0 && own == Spare:
		return Plan{}
	case trial.Slot == 0:
		return m.settle(m.Booted)
	case trial.Slot == m.Booted && own == Proven:
		return m.settle(m.Booted)
	case trial.Slot == m.Booted && trial.Rejected != "":
		return m.GoBack(trial.Rejected)
	case trial.Slot == m.Booted:
		return Plan{}
	case trial.Rejected == "" && other == Proven:
		p := m.settle(trial.Slot)
		p.Restart = true
		return p
	}
	return m.failed(other)
}

// failed returns the plan for an update that has failed: the new version is in the other A/B slot,
// but the machine booted the old version. The argument is the other slot's boot state. The plan
// stores the reason for the failure in the META record.
func (m Machine) failed(state State) Plan {
	next := m.Meta
	next.Failure = Failure{Version: m.Meta.Trial.Version, Why: m.Meta.Trial.Rejected}
	if next.Failure.Why == "" {
		next.Failure.Why = "the machine restarted before this version passed its trial"
		if state == Empty {
			next.Failure.Why = "power was lost before this version first booted"
		}
	}
	next.Trial = Trial{}
	var steps []Step
	if state != Empty {
		steps = m.Loader.Set(m.Files, m.Booted.Other(), Spare)
	}
	return Plan{Steps: append(steps, Record{next})}
}

// settle returns the plan that makes s the default boot slot, and the other A/B slot the fallback.
func (m Machine) settle(s Slot) Plan {
	next := m.Meta
	switch trial := m.Meta.Trial; {
	case s == m.Booted && m.Running != Update{}:
		next.Version, next.Index = m.Running.Version, max(m.Running.Index, next.Index)
	case s == trial.Slot:
		next.Version = trial.Version
	case s != next.Good:
		next.Version = ""
	}
	if trial := m.Meta.Trial; s == trial.Slot {
		next.Index, next.Failure = max(trial.Index, next.Index), Failure{}
	}
	next.Good, next.Trial = s, Trial{}
	steps := m.Loader.Set(m.Files, s, Proven)
	if m.Loader.States(m.Files)[s.Other()] != Empty {
		steps = append(steps, m.Loader.Set(m.Files, s.Other(), Spare)...)
	}
	if !next.equal(m.Meta) {
		steps = append(steps, Record{next})
	}
	return Plan{Steps: steps}
}

// Prepare returns the path to which a new version must be written, and a plan that clears the
// inactive A/B slot for it. After running the plan, the caller writes the update to that path,
// syncs it and verifies it.
func (m Machine) Prepare(u Update) (path string, p Plan, err error) {
	own := m.Loader.States(m.Files)[m.Booted]
	switch {
	case own == Empty:
		return "", Plan{}, ErrNoSlot
	case m.Meta.Trial.Slot != 0 || own == Trying:
		return "", Plan{}, ErrTrial
	case u.Index < m.Meta.Index:
		return "", Plan{}, fmt.Errorf("%w: version %s has rollback index %d, the lowest allowed is %d", ErrOlder, u.Version, u.Index, m.Meta.Index)
	}
	to := m.Booted.Other()
	steps := append(m.Loader.Set(m.Files, m.Booted, Proven), m.Loader.Set(m.Files, to, Empty)...)
	return m.Loader.StagingPath(to), Plan{Steps: steps}, nil
}

// Start returns the plan that boots a completely written update on trial. The Health argument is
// the machine's current health. The update is rolled back unless the machine is at least as healthy
// with the new version.
func (m Machine) Start(u Update, before Health) Plan {
	next := m.Meta
	next.Failure = Failure{}
	next.Trial = Trial{Slot: m.Booted.Other(), Version: u.Version, Index: u.Index, Before: before}
	steps := append([]Step{Record{next}}, m.Loader.Set(m.Files, next.Trial.Slot, Trying)...)
	return Plan{Steps: steps, Restart: true, Once: m.Loader.Once()}
}

// Keep returns the plan that makes the running, newly installed version permanent.
func (m Machine) Keep() Plan { return m.settle(m.Booted) }

// GoBack returns the plan that rolls back the running, newly installed version, by rebooting into
// the other A/B slot. If the other slot does not hold a version that is known to work (Proven), the
// plan is empty and the running version stays.
func (m Machine) GoBack(why string) Plan {
	if m.Loader.States(m.Files)[m.Booted.Other()] != Proven {
		return Plan{}
	}
	next := m.Meta
	next.Trial.Slot, next.Trial.Rejected = m.Booted, why
	steps := append([]Step{Record{next}}, m.Loader.Set(m.Files, m.Booted, Spare)...)
	return Plan{Steps: steps, Restart: true}
}

package ensemble

import (
	"sync"

	"cairn/engine/internal/damage"
)

// verifier runs verifications of the files off the loop.
type verifier struct {
	history damage.History

	mu     sync.Mutex // held while a verification runs, so that none touches a file after Close
	closed bool
}

// Verify verifies the ensemble's files once, from the device, and starts the repair of those that
// are corrupt. also verifies the caller's files as a part of the same job; like the rest, it does
// not run after Close. Verify does not block. done is called once, on any goroutine.
func (e *Ensemble) Verify(also func() damage.Result, done func(damage.Result)) {
	var total damage.Result
	e.deps.Runtime.Spawn("verify", func() {
		e.verifier.mu.Lock()
		defer e.verifier.mu.Unlock()
		if e.verifier.closed {
			return
		}
		total = also()
	}, func() { done(total) })
}

// Damage lists the current and the recently repaired corruption of the ensemble's files, including
// what Open found.
func (e *Ensemble) Damage() []damage.Report { return e.verifier.history.Reports() }

// close waits for the verification under way, and prevents further ones.
func (v *verifier) close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
}

// Package invariant checks conditions that only a bug can violate. In tests (-tags invariants) a
// violation panics. In production it is an error that stops the partition or the node, so that
// cairn never continues with corrupt state.
//
// It has no state and starts no goroutine.
package invariant

import (
	"errors"
	"fmt"
)

// ErrViolated is wrapped by every error that this package returns.
var ErrViolated = errors.New("invariant violated: this is a bug in cairn")

// Check returns nil if ok is true. Otherwise it returns an error that wraps ErrViolated; with -tags
// invariants it panics instead.
func Check(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	err := fmt.Errorf("%w: %s", ErrViolated, fmt.Sprintf(format, args...))
	if panics {
		panic(err)
	}
	return err
}

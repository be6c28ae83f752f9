package budget

import (
	"fmt"
	"os"
	"time"
)

// speedVariable is set by `make bench-suites`.
const speedVariable = "TEST_CAIRN_SPEED"

// Enforced reports whether this run fails if it misses a speed.
func Enforced() bool { return os.Getenv(speedVariable) != "" }

// Limit returns a time budget if Enforced, and otherwise a deadline that a busy machine meets too.
func Limit(budget time.Duration) time.Duration {
	if Enforced() {
		return budget
	}
	return max(5*budget, 30*time.Second)
}

// CheckTime prints a time beside its budget, or returns an error if it exceeds the budget's Limit.
func CheckTime(what string, took, budget time.Duration) error {
	if limit := Limit(budget); took > limit {
		return fmt.Errorf("%s: %.1f s, at most %v", what, took.Seconds(), limit)
	}
	fmt.Printf("%s %-80s %5.1f s  (budget %v)\n", Mark(took <= budget), what, took.Seconds(), budget.Round(time.Second))
	return nil
}

// Mark begins the line of a speed that does not fail the run.
func Mark(met bool) string {
	if met {
		return "ok    "
	}
	return "slow  "
}

// Inconclusive is for a check whose load the machine was too slow to generate. It returns the reason
// if Enforced, and otherwise reports the check as skipped.
func Inconclusive(check string, reason error) error {
	if Enforced() {
		return fmt.Errorf("%s: %w", check, reason)
	}
	fmt.Printf("--- SKIP: %s: %v\n", check, reason)
	return nil
}

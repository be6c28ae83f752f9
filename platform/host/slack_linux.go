package host

import (
	"syscall"
	"time"
)

// ownTimerSlack interrupts each thread to set its own slack, which needs no capability (prctl(2)).
func ownTimerSlack(d time.Duration) bool {
	// The runtime aborts if the threads get different results, but this call succeeds on all or none.
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(d), 0)
	return errno == 0
}

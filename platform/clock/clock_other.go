//go:build !linux

package clock

import "time"

// Thread returns 0: only Linux measures the CPU time of a thread.
func Thread() time.Duration { return 0 }

// Synchronised returns false: only Linux is asked about its clock.
func Synchronised() bool { return false }

// Booted returns the zero time: only Linux is asked about its clock.
func Booted() time.Time { return time.Time{} }

// Suspended returns 0: only Linux is asked about its clock.
func Suspended() time.Duration { return 0 }

//go:build !linux

package host

import "time"

func ownTimerSlack(time.Duration) bool { return false }

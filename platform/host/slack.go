package host

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// TimerSlack lets the kernel wake this process's current and future threads up to d later than
// requested (timerslack_ns in proc(5); the default is 50 µs). It does nothing if the kernel has no
// timerslack_ns file. A program that uses cgo needs CAP_SYS_NICE, and otherwise gets an error matching
// os.ErrPermission.
//
// The purpose is to slow down the monitor thread of Go's scheduler (sysmon). That thread wakes
// every 20 µs for a while after it finds a thread in a long system call such as fsync. Each wake-up
// costs two context switches and, in a virtual machine, an interrupt injected by the hypervisor.
// Under a steady load of small requests, these wake-ups are the largest single CPU cost.
func TimerSlack(d time.Duration) error {
	err := timerSlack("/proc", d)
	if err != nil && ownTimerSlack(d) {
		return nil
	}
	return err
}

// slackPasses is the maximum number of passes over the thread list. Several are needed because a
// thread that has not been updated yet may start a new thread.
const slackPasses = 4

func timerSlack(proc string, d time.Duration) error {
	want := strconv.FormatInt(d.Nanoseconds(), 10)
	for range slackPasses {
		threads, err := os.ReadDir(path.Join(proc, "self/task"))
		if err != nil {
			return fmt.Errorf("list the process's threads: %w", err)
		}
		changed := false
		for _, thread := range threads {
			name := path.Join(proc, thread.Name(), "timerslack_ns")
			has, err := os.ReadFile(name)
			if err == nil && strings.TrimSpace(string(has)) != want {
				err = os.WriteFile(name, []byte(want), 0)
				changed = true
			}
			if err != nil && !ended(err) {
				return fmt.Errorf("set the timer slack: %w", err)
			}
		}
		if !changed {
			return nil
		}
	}
	return nil
}

// ended reports whether an error from a thread's /proc file means that the thread has exited.
func ended(err error) bool { return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) }

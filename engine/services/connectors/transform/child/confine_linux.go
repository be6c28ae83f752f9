package child

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cairn/platform/heap"
)

// confine applies the child's limits. None of the calls needs a privilege, and systemd's
// @system-service filter allows them all.
func confine() error {
	// systemd signals every process of the unit, but the node must decide when a child ends.
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	// Sandboxes such as gVisor lack these. The limits below hold without them.
	_ = os.WriteFile("/proc/self/comm", []byte(processName), 0)
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	_ = syscall.Setpriority(syscall.PRIO_PGRP, os.Getpid(), niceness) // PRIO_PROCESS would cover one thread

	memory, err := strconv.ParseUint(os.Getenv(memoryVariable), 10, 31)
	if err != nil {
		return fmt.Errorf("%s: %w", memoryVariable, err)
	}
	debug.SetMemoryLimit(int64(memory / 4 * 3))
	debug.SetMaxStack(int(memory / 4))
	if os.Getenv(leanVariable) != "" {
		// Without Built, both bounds stay halved, so a large state gets a tenth of its size as garbage.
		heap.Keep(2 * leanGarbageBytes)
	}
	if raceEnabled { // the detector's shadow memory would count
		return nil
	}
	size, data, err := mapped()
	if err != nil {
		return err
	}
	// RLIMIT_DATA alone is not enough: Linux lets one mapping of any size replace a reservation.
	return errors.Join(lower(syscall.RLIMIT_DATA, data+memory), lower(syscall.RLIMIT_AS, size+memory+arenaBytes), lower(syscall.RLIMIT_CORE, 0))
}

// mapped returns the size of the process's address space, and of the part that RLIMIT_DATA counts.
func mapped() (size, data uint64, err error) {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, 0, err
	}
	var ignored uint64
	if _, err := fmt.Sscan(strings.TrimSpace(string(text)), &size, &ignored, &ignored, &ignored, &ignored, &data); err != nil {
		return 0, 0, fmt.Errorf("read /proc/self/statm: %w", err)
	}
	page := uint64(os.Getpagesize())
	return size * page, data * page, nil
}

func lower(resource int, value uint64) error {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(resource, &limit)
	if value = min(value, limit.Cur); err == nil {
		err = syscall.Setrlimit(resource, &syscall.Rlimit{Cur: value, Max: value})
	}
	if err != nil {
		return fmt.Errorf("set resource limit %d: %w", resource, err)
	}
	return nil
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func ownProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

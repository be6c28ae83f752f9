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

	"cairn/platform/heap"
)

const (
	// processName is the child's argv[0] and its name in ps.
	processName = "cairn-transform"
	// memoryVariable carries the child's memory limit in bytes.
	memoryVariable = "CAIRN_TRANSFORM_MEMORY"
	// leanVariable is set if the child may have only about leanGarbageBytes of garbage.
	leanVariable     = "CAIRN_TRANSFORM_LEAN"
	leanGarbageBytes = 3 << 20

	// niceness leaves the child a quarter of a CPU that the node wants too.
	niceness = 5
	// arenaBytes is the unit in which Go reserves address space.
	arenaBytes = 64 << 20
)

// The child's exit codes. The Go runtime exits with 2.
const (
	exitBroken = 70 // it cannot confine itself, or has received a malformed message
	exitTime   = 71 // a request has exceeded its CPU time; standard error has the offset of the cause, or -1
)

// The child starts here and not in main, so that every program that contains a node can be its own
// child. A test binary would otherwise run its tests again.
func init() { //nolint:gochecknoinits // see above
	if len(os.Args) != 1 || os.Args[0] != processName || os.Getenv(memoryVariable) == "" {
		return
	}
	go func() { // initialization is locked to a thread, which makes every switch of goroutines slow
		err := confine()
		if err == nil {
			err = serve(newPipe(os.Stdin, os.Stdout))
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(exitBroken)
		}
		os.Exit(0)
	}()
	select {}
}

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

package appliance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// attachedInterval is how often the machine checks that its disk is still connected.
	attachedInterval = 2 * time.Second
	// probeInterval is how often the machine tests the data partition with a write. It is long
	// because writes wear flash. The test also runs whenever the node exits, so the interval
	// matters only for a node that writes nothing.
	probeInterval = 10 * time.Minute
	// stallMax is how long a disk may have requests pending without completing any. After that time
	// the disk is tested with a write, which must finish within stalledProbeTimeout.
	stallMax            = time.Minute
	stalledProbeTimeout = 30 * time.Second
	// reconnectTimeout is how long the machine waits for a disconnected disk before it reboots.
	// Rebooting at once would be risky, because most firmware halts if it finds no boot disk.
	// Waiting forever would not help either, because only a reboot resets a failed disk controller.
	reconnectTimeout = 10 * time.Minute
	reconnectPoll    = time.Second

	// exitsMax is the number of consecutive unplanned node exits after which the machine reboots.
	exitsMax = 5
	// stableAfter is how long the node must run for earlier exits to be forgotten.
	stableAfter = 10 * time.Minute
	// exitsVariable is the environment variable in which PID 1 passes the number of consecutive
	// node exits to itself when it re-executes.
	exitsVariable = "APPLIANCE_EXITS"
)

// watchData stops the node and restarts the machine when the data partition fails.
func (m *machine) watchData() {
	probed := time.Now()
	var stall stallDetector
	// The node can run without its system disk, if the data are on another disk.
	system, watchSystem := volume{dir: bootDir, sys: m.data.sys}, m.boot != nil && m.moves.dataDisk != m.disk.name
	for m.ending.wait(attachedInterval); m.ending.ctx.Err() == nil; m.ending.wait(attachedInterval) {
		if watchSystem && system.attached() != nil && m.ending.ctx.Err() == nil {
			watchSystem = false
			m.log.Error("the node keeps serving, but cannot restart or be updated", "error", errSystemRemoved)
		}
		kernelStat, _ := os.ReadFile("/proc/stat") // on error, the disk's own statistics remain
		err := m.data.attached()
		switch {
		case err != nil:
		case stall.observe(time.Since(m.began), m.data.statistics(), string(kernelStat)) >= stallMax:
			m.log.Warn("the disk has stopped completing I/O requests: running a write test", "for", stallMax)
			err = m.probe(stalledProbeTimeout)
		case time.Since(probed) >= probeInterval:
			probed = time.Now()
			err = m.probe(stopMax)
		}
		if err != nil && m.ending.ctx.Err() == nil {
			m.log.Error("stopping the node", "error", err)
			m.expectProgress(stopMax)
			m.ending.now(reboot)
		}
	}
}

// probe tests the data partition with a write. If that hangs for longer than timeout, the watchdog
// restarts the machine.
func (m *machine) probe(timeout time.Duration) error {
	m.updateService(func(s *service, now time.Duration) { s.probeDeadline = now + timeout })
	defer m.updateService(func(s *service, _ time.Duration) { s.probeDeadline = 0 })
	return m.data.check()
}

// restartIfLogDirFailed reboots the machine if the node's log directory has failed. Without a
// reboot the node would keep running with its partitions offline, even if the I/O error was
// temporary. The machine must have been up for brokenPause, which limits the rate of reboots.
func (m *machine) restartIfLogDirFailed(up time.Duration) {
	var nodes []struct { // the first is this node
		Failed bool `json:"log_dir_failed"`
	}
	if up < brokenPause || m.node.request("/cluster/nodes", nil, &nodes) != nil || len(nodes) == 0 || !nodes[0].Failed {
		return
	}
	m.log.Error("the node's log directory has failed: restarting the machine")
	m.expectProgress(stopMax)
	m.report("the node's log directory has failed")
	m.ending.now(reboot)
}

// afterExit decides what to do after the node exits, and records the decision in m.ending.
func (m *machine) afterExit(code int) {
	m.expectProgress(stopMax)
	m.saveKernelOptions()
	if m.ending.get() == powerOff {
		return
	}
	err := m.data.check()
	if err == nil && m.ending.get() == restartAfterExit {
		m.countExit(code)
		m.ending.wait(startPause)
		err = m.data.attached()
	}
	if err != nil {
		m.restartForDisk(err)
	}
}

// countExit handles an unplanned exit of the node while the data partition works.
func (m *machine) countExit(code int) {
	before, _ := strconv.Atoi(os.Getenv(exitsVariable)) // unset in the first process
	exits := consecutiveExits(before, time.Since(m.began))
	if err := os.Setenv(exitsVariable, strconv.Itoa(exits)); err != nil {
		m.log.Error("cannot record the number of consecutive node exits", "error", err)
	}
	if exitsNeedRestart(exits, uptime(), m.versions.waits.Load() != nil) {
		m.log.Error("the node keeps exiting: restarting the machine", "exits", exits, "code", code)
		m.ending.set(reboot)
	} else {
		m.log.Warn("the node exited and will be restarted", "code", code)
	}
	m.report("the node exited")
}

// consecutiveExits returns the number of consecutive node exits, including the exit that just
// happened. The count restarts at 1 if the node had run for at least stableAfter.
func consecutiveExits(before int, ran time.Duration) int {
	if ran >= stableAfter {
		return 1
	}
	return before + 1
}

// exitsNeedRestart reports whether repeated exits of the node call for a reboot of the machine,
// instead of a restart of the node alone. The machine must have been up for brokenPause, which
// limits the rate of reboots. The result is always false while a newly installed version is on
// trial, because slot.Probation then decides when to reboot, and records the reason for the
// rollback.
func exitsNeedRestart(exits int, up time.Duration, onTrial bool) bool {
	return exits >= exitsMax && up >= brokenPause && !onTrial
}

// restartForDisk prepares a reboot after the data partition has failed. Restarting only the process
// would not help, because the new process would inherit the failed mount.
func (m *machine) restartForDisk(cause error) {
	m.log.Error("restarting the machine to mount its data partition again", "error", cause)
	m.ending.now(reboot)
	m.lights.show(broken)
	boot := m.boot
	if errors.Is(cause, errDiskRemoved) {
		m.log.Warn("waiting for the disk to reconnect", "timeout", reconnectTimeout)
		m.expectProgress(reconnectTimeout + stopMax)
		var err error
		if boot, err = m.reopenBoot(); err != nil {
			m.log.Error("cannot write the log to the boot partition", "error", err)
		}
	}
	if !repeatsReport(filepath.Join(bootDir, reportName), cause.Error(), time.Now()) {
		m.writeReport(boot, cause.Error())
	}
}

// reopenBoot waits for the machine's disk to reconnect, and mounts its boot partition again.
func (m *machine) reopenBoot() (*bootPartition, error) {
	began := time.Now()
	d, err := findOwnDisk()
	for err != nil && time.Since(began) < reconnectTimeout && m.ending.get() != powerOff {
		// Use time.Sleep, because m.ending.wait returns at once now that a stop was requested.
		time.Sleep(reconnectPoll)
		d, err = findOwnDisk()
	}
	if err != nil {
		return nil, err
	}
	for _, dir := range []string{bootDir, setupDir} {
		err := unix.Unmount(dir, unix.MNT_DETACH)
		if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) { // not mounted
			return nil, fmt.Errorf("unmount %s: %w", dir, err)
		}
	}
	boot, err := openBoot(d)
	return boot, errors.Join(err, boot.openSetup(d))
}

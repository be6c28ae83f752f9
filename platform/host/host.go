// Package host describes the machine's hardware. Read returns what a node needs at startup: the
// memory available to the process, the number of CPUs, and the host name. Root reads everything
// else from /proc and /sys: the board, the disks and which disk holds a directory, network
// interfaces, temperatures and the power supply.
//
// gopsutil supplies the machine's memory and its swap devices (memory.go). The rest is read
// directly, because gopsutil v3 gives other facts or none:
//
//   - It has no cgroup limits that include the ancestors, OOM kills, RssAnon, board name, disk kind
//     or wear, I/O scheduler, network driver or queues, hardware clock or power supply.
//   - Its disk counters lack flushes, and its mounts lack the IDs that tell which mount hides
//     another.
//   - Its temperatures lack the trip points of thermal zones.
//   - Its package cpu reads /proc/stat twice during initialization, which every command would pay
//     for.
//   - It takes the kernel's release and architecture from uname, which ignores a Root.
//   - It reports a container and a hypervisor as one fact, so it misses one inside the other.
//
// The package changes nothing except the timer slack of this process (TimerSlack). It runs no
// programs, opens no sockets and starts no goroutines.
package host

import (
	"fmt"
	"os"
	"runtime"
)

// Facts describes the host.
type Facts struct {
	// MemoryBytes is how much memory the process may use: the limit of its cgroup, or else the
	// memory of the host.
	MemoryBytes uint64
	// MemoryFrom is the source of MemoryBytes: "host" or "cgroup".
	MemoryFrom string
	CPUs       int
	Hostname   string
}

// Read queries the operating system for the host's Facts.
func Read() (Facts, error) {
	vm, err := This.virtualMemory()
	if err != nil {
		return Facts{}, fmt.Errorf("read the host's memory: %w", err)
	}
	f := Facts{MemoryBytes: vm.Total, MemoryFrom: "host", CPUs: runtime.GOMAXPROCS(0)}
	if limit, ok := This.cgroupMemory(); ok && limit < f.MemoryBytes {
		f.MemoryBytes = limit
		f.MemoryFrom = "cgroup"
	}
	f.Hostname, _ = os.Hostname()
	return f, nil
}

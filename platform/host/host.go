// Package host describes the machine's hardware. Read returns what a node needs at startup: the
// memory available to the process, the number of CPUs, and the host name. Root reads everything
// else from /proc and /sys: the board, the disks and which disk holds a directory, network
// interfaces, temperatures and the power supply.
//
// The package changes nothing except the timer slack of this process (TimerSlack). It runs no
// programs, opens no sockets and starts no goroutines.
package host

import (
	"fmt"
	"os"
	"path"
	"runtime"
	"strconv"
	"strings"

	"github.com/shirou/gopsutil/v3/mem"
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
	vm, err := mem.VirtualMemory()
	if err != nil {
		return Facts{}, fmt.Errorf("read the host's memory: %w", err)
	}
	f := Facts{MemoryBytes: vm.Total, MemoryFrom: "host", CPUs: runtime.GOMAXPROCS(0)}
	if limit, ok := cgroupMemory("/proc/self/cgroup", "/sys/fs/cgroup"); ok && limit < f.MemoryBytes {
		f.MemoryBytes, f.MemoryFrom = limit, "cgroup"
	}
	f.Hostname, _ = os.Hostname()
	return f, nil
}

// cgroupMemory returns the smallest memory limit among the process's control group and all groups
// above it, for cgroup versions 1 and 2.
func cgroupMemory(self, root string) (uint64, bool) {
	var least uint64
	for _, g := range memoryGroups(self, root) {
		if limit, ok := g.limit(); ok && (least == 0 || limit < least) {
			least = limit
		}
	}
	return least, least > 0
}

// memoryGroup is a control group that may have the memory controller.
type memoryGroup struct {
	dir Root
	v1  bool
}

// memoryGroups returns the process's control groups, each followed by its ancestors.
func memoryGroups(self, root string) (groups []memoryGroup) {
	for line := range strings.Lines(Root(self).text()) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		base, v1 := root, strings.Contains(","+fields[1]+",", ",memory,")
		if v1 {
			base = path.Join(root, "memory")
		} else if fields[0] != "0" || fields[1] != "" {
			continue
		}
		for dir := path.Clean("/" + fields[2]); ; dir = path.Dir(dir) {
			if groups = append(groups, memoryGroup{Root(path.Join(base, dir)), v1}); dir == "/" {
				break
			}
		}
	}
	return groups
}

func (g memoryGroup) limit() (uint64, bool) {
	if g.v1 {
		return readLimit(g.dir.path("memory.limit_in_bytes"))
	}
	return readLimit(g.dir.path("memory.max"))
}

func readLimit(name string) (uint64, bool) {
	b, err := os.ReadFile(name)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	return n, err == nil && n > 0 && n < 1<<60 // version 1 writes a huge number for "no limit", version 2 the word max
}

package host

import (
	"os"
	"strconv"
)

// Headroom returns how many bytes this process and its children can allocate before the kernel kills
// a process, and the limit that they would reach first: that of their cgroup, of an ancestor, or the
// machine's RAM. The page cache counts as free, and so does half of the usable swap, because
// compressed swap takes RAM itself. Both results are 0 if they are unknown.
func (r Root) Headroom() (free, limit int64) {
	var swap int64
	if machine, err := r.virtualMemory(); err == nil && machine.Total > 0 {
		swap = int64(machine.SwapFree)
		free = int64(machine.Available) + swap/2
		limit = int64(machine.Total)
	}
	for _, g := range r.memoryGroups() {
		if swap > 0 {
			swap = g.swapFree(swap)
		}
		bytes, ok := g.limit()
		if !ok {
			continue
		}
		left := max(int64(bytes)-g.unreclaimable()+swap/2, 0)
		if limit == 0 || left < free {
			free = left
			limit = int64(bytes)
		}
	}
	return free, limit
}

// unreclaimable returns the memory of a group and its descendants that the kernel cannot drop.
func (g memoryGroup) unreclaimable() (sum int64) {
	names := []string{"anon", "shmem", "kernel_stack", "pagetables", "slab_unreclaimable", "sock"}
	if g.v1 {
		names = []string{"total_rss", "total_shmem"}
	}
	stat := g.dir.fields(" ", "memory.stat")
	for _, name := range names {
		n, _ := strconv.ParseInt(stat[name], 10, 64) // older kernels lack some
		sum += n
	}
	return sum
}

// swapFree returns the part of the free swap that the group may use.
func (g memoryGroup) swapFree(free int64) int64 {
	if !g.v1 {
		if most, err := strconv.ParseInt(g.dir.text("memory.swap.max"), 10, 64); err == nil {
			free = min(free, most-g.dir.number("memory.swap.current"))
		}
	} else if g.dir.text("memory.swappiness") == "0" {
		free = 0
	} else if both, ok := readLimit(g.dir.path("memory.memsw.limit_in_bytes")); ok {
		used := g.dir.number("memory.memsw.usage_in_bytes") - g.dir.number("memory.usage_in_bytes")
		free = min(free, int64(both)-g.dir.number("memory.limit_in_bytes")-used)
	}
	return max(free, 0)
}

// OOMKills counts the processes that the kernel has killed for lack of memory.
type OOMKills struct {
	// Boot identifies the boot, and Machine counts all kills in it.
	Boot    string `json:"boot"`
	Machine int64  `json:"machine"`
	// GroupID is the inode of this process's cgroup, or 0 without one. Group counts the kills in it.
	GroupID uint64 `json:"group_id"`
	Group   int64  `json:"group"`
}

// OOMKills reads the counters.
func (r Root) OOMKills() OOMKills {
	k := OOMKills{Boot: r.BootID()}
	k.Machine, _ = strconv.ParseInt(r.fields(" ", "proc/vmstat")["oom_kill"], 10, 64) // absent before Linux 4.13
	for _, g := range r.memoryGroups() {
		file := "memory.events"
		if g.v1 {
			file = "memory.oom_control"
		}
		count, countErr := strconv.ParseInt(g.dir.fields(" ", file)["oom_kill"], 10, 64)
		if info, err := os.Stat(string(g.dir)); err == nil && countErr == nil {
			k.GroupID = InodeOf(info).Number
			k.Group = count
			break
		}
	}
	return k
}

// Since reports whether a kill after an earlier reading may have hit this program. systemd and
// container runtimes create a new cgroup for each start, and then only the machine's count remains.
func (k OOMKills) Since(earlier OOMKills) bool {
	switch {
	case k.Boot != earlier.Boot:
		return false
	case k.GroupID != 0 && k.GroupID == earlier.GroupID:
		return k.Group > earlier.Group
	}
	return k.Machine > earlier.Machine
}

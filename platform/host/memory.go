package host

import (
	"context"
	"path"
	"strconv"
	"strings"

	"github.com/shirou/gopsutil/v3/common"
	"github.com/shirou/gopsutil/v3/mem"
)

// Memory is what the machine and this process may use, in bytes.
type Memory struct {
	Total uint64 `json:"total_bytes"`
	Limit uint64 `json:"limit_bytes,omitempty"` // cgroup limit of the process; 0 if none
	Swaps []Swap `json:"swaps,omitempty"`
}

// Usable is the memory that the process may use.
func (m Memory) Usable() uint64 {
	if m.Limit > 0 && m.Limit < m.Total {
		return m.Limit
	}
	return m.Total
}

// Swap is a swap device or swap file.
type Swap struct {
	Name       string `json:"name"`
	Bytes      uint64 `json:"bytes"`
	Compressed bool   `json:"compressed"` // zram: compressed RAM rather than a disk
	// Disks are the names of the underlying disks, if they are visible.
	Disks []string `json:"disks,omitempty"`
}

// MemoryNow is the current memory usage, in bytes. 0 means unknown.
type MemoryNow struct {
	Total, Available uint64 // machine-wide: MemTotal and MemAvailable
	Limit            uint64 // cgroup limit of this process; 0 if none
	Own              uint64 // anonymous resident memory of this process (RssAnon)
}

// MemoryNow reads the current memory usage.
func (r Root) MemoryNow() MemoryNow {
	m := MemoryNow{Own: r.anonymousBytes("self")}
	if machine, err := r.virtualMemory(); err == nil {
		m.Total = machine.Total
		m.Available = machine.Available
	}
	m.Limit, _ = r.cgroupMemory()
	return m
}

// AnonymousBytes returns the resident anonymous memory of a process, or 0 if it has ended.
func (r Root) AnonymousBytes(pid int) int64 { return int64(r.anonymousBytes(strconv.Itoa(pid))) }

func (r Root) anonymousBytes(process string) uint64 {
	return kilobytes(r.fields(":", "proc", process, "status")["RssAnon"])
}

func (r Root) memory() Memory {
	now := r.MemoryNow()
	return Memory{Total: now.Total, Limit: now.Limit, Swaps: r.swaps()}
}

func (r Root) swaps() (all []Swap) {
	devices, _ := mem.SwapDevicesWithContext(r.gopsutilContext()) // a kernel without swap has no list
	for _, d := range devices {
		s := Swap{Name: d.Name, Bytes: d.UsedBytes + d.FreeBytes, Compressed: strings.HasPrefix(path.Base(d.Name), "zram")}
		if device := r.device(d.Name); device != "" {
			s.Disks = r.below(device, 0)
		} else {
			s.Disks = r.Location(d.Name).Disks
		}
		all = append(all, s)
	}
	return all
}

// virtualMemory returns the machine's memory. Its Total is 0 if /proc/meminfo is missing.
func (r Root) virtualMemory() (*mem.VirtualMemoryStat, error) {
	return mem.VirtualMemoryWithContext(r.gopsutilContext())
}

// gopsutilContext makes gopsutil read below r, whatever the environment variable HOST_PROC says.
func (r Root) gopsutilContext() context.Context {
	return context.WithValue(context.Background(), common.EnvKey, common.EnvMap{common.HostProcEnvKey: r.path("proc")})
}

// kilobytes parses a value such as "3884 kB" and returns bytes.
func kilobytes(text string) uint64 {
	n, _ := strconv.ParseUint(strings.TrimSpace(strings.TrimSuffix(text, "kB")), 10, 54)
	return n << 10
}

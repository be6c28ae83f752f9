// Package cgroup limits the CPU time and memory of test processes, with version 1 or 2 of the
// kernel's control groups. It needs root, and starts no goroutine.
package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	root = "/sys/fs/cgroup"
	// periodMicroseconds is the kernel's default period for a CPU quota.
	periodMicroseconds = 100_000
	removeTimeout      = 30 * time.Second
)

// Group is a control group. Its directories are the same in version 2.
type Group struct {
	cpu, cpuacct, memory string
	v2                   bool
}

// New creates a group without limits.
func New(name string) (*Group, error) {
	g, err := locate(name)
	if err == nil && g.v2 {
		err = write(root, "cgroup.subtree_control", "+cpu +memory")
	}
	if err != nil {
		return nil, fmt.Errorf("find the cpu and memory controllers: %w", err)
	}
	for _, dir := range g.dirs() {
		if err := os.Mkdir(dir, 0o755); err != nil {
			return nil, errors.Join(err, g.Remove())
		}
	}
	return g, nil
}

// locate puts a group below this process's own. Version 2 has no limits below a group with
// processes, so there the group is at the top.
func locate(name string) (*Group, error) {
	if _, err := os.Stat(filepath.Join(root, "cgroup.controllers")); err == nil {
		dir := filepath.Join(root, name)
		return &Group{dir, dir, dir, true}, nil
	}
	self, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	dirs := map[string]string{}
	for line := range strings.Lines(string(self)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		controllers := strings.Split(fields[1], ",")
		for _, controller := range controllers {
			dirs[controller] = filepath.Join(root, controllers[0], fields[2], name)
		}
	}
	g := &Group{cpu: dirs["cpu"], cpuacct: dirs["cpuacct"], memory: dirs["memory"]}
	if slices.Contains(g.dirs(), "") {
		return nil, fmt.Errorf("/proc/self/cgroup has only %q", self)
	}
	return g, nil
}

// Prefix returns a command that executes its arguments in the group, with the same process ID.
func (g *Group) Prefix() (args []string) {
	for _, dir := range g.dirs() {
		args = append(args, "sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir)
	}
	return args
}

// LimitCPU limits the group to a percentage of one core. Zero removes the limit.
func (g *Group) LimitCPU(percent float64) error {
	period := int64(periodMicroseconds)
	if percent > 0 && percent < 1 {
		period *= 10 // the kernel's smallest quota is 1 ms
	}
	quota := g.limit(int64(percent * float64(period) / 100))
	if g.v2 {
		return write(g.cpu, "cpu.max", quota+" "+g.limit(period))
	}
	return errors.Join(write(g.cpu, "cpu.cfs_period_us", g.limit(period)), write(g.cpu, "cpu.cfs_quota_us", quota))
}

// LimitMemory limits the group's memory, and keeps it out of swap. Zero removes the limit.
func (g *Group) LimitMemory(bytes int64) error {
	if err := write(g.memory, g.pick("memory.swappiness", "memory.swap.max"), "0"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return write(g.memory, g.pick("memory.limit_in_bytes", "memory.max"), g.limit(bytes))
}

// CPUTime returns the CPU time of all processes that have run in the group.
func (g *Group) CPUTime() (time.Duration, error) {
	if g.v2 {
		n, err := read(g.cpuacct, "cpu.stat", "usage_usec ")
		return time.Duration(n) * time.Microsecond, err
	}
	n, err := read(g.cpuacct, "cpuacct.usage", "")
	return time.Duration(n), err
}

// AnonymousBytes returns the group's memory that the kernel cannot reclaim.
func (g *Group) AnonymousBytes() (int64, error) {
	return read(g.memory, "memory.stat", g.pick("total_rss ", "anon "))
}

// SharedBytes returns the size of the tmpfs pages that are charged to the group.
func (g *Group) SharedBytes() (int64, error) { return read(g.memory, "memory.stat", "shmem ") }

// OOMKills returns how many of the group's processes the kernel has killed for lack of memory.
func (g *Group) OOMKills() (int64, error) {
	return read(g.memory, g.pick("memory.oom_control", "memory.events"), "oom_kill ")
}

// Remove waits until the group's processes have ended, and removes it.
func (g *Group) Remove() error { return remove(g.dirs()) }

// RemoveAll removes the groups whose names begin with prefix.
func RemoveAll(prefix string) error {
	var dirs []string
	if g, err := locate(prefix + "*"); err == nil { // otherwise New has failed too
		for _, pattern := range g.dirs() {
			matches, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
			dirs = append(dirs, matches...)
		}
	}
	return remove(dirs)
}

func remove(dirs []string) (failed error) {
	deadline := time.Now().Add(removeTimeout)
	for _, dir := range dirs {
		err := os.Remove(dir)
		for ; errors.Is(err, syscall.EBUSY) && time.Now().Before(deadline); err = os.Remove(dir) {
			time.Sleep(20 * time.Millisecond)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

func (g *Group) dirs() []string { return slices.Compact([]string{g.cpu, g.cpuacct, g.memory}) }

func (g *Group) pick(v1, v2 string) string {
	if g.v2 {
		return v2
	}
	return v1
}

func (g *Group) limit(n int64) string {
	if n == 0 {
		return g.pick("-1", "max")
	}
	return strconv.FormatInt(n, 10)
}

func write(dir, name, value string) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}

// read returns the number in the first line that begins with key.
func read(dir, name, key string) (int64, error) {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, key); ok {
			return strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		}
	}
	return 0, fmt.Errorf("%s/%s has no line %q", dir, name, key)
}

package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"cairn/test/nodes/cgroup"
)

// confine applies the limits of cfg, and returns the command that executes the node within them.
func (n *Node) confine(cfg Config) (prefix []string) {
	n.t.Helper()
	if cfg.Cgroup || cfg.MemoryBytes > 0 {
		group, err := cgroup.New(cgroupPrefix(os.TempDir()) + filepath.Base(n.Dir))
		Must(n.t, err)
		n.t.Cleanup(func() { Must(n.t, group.Remove()) })
		n.group, prefix = group, group.Prefix()
		n.LimitMemory(cfg.MemoryBytes)
	}
	n.descriptors = File(n.t, "descriptors", "")
	n.LimitDescriptors(cfg.Descriptors)
	prefix = append(prefix, "sh", "-c", `. "$0" && exec "$@"`, n.descriptors)
	return append(prefix, cfg.Prefix...)
}

// cgroupPrefix lets MainIsolated find the cgroups of a run that has timed out.
func cgroupPrefix(tempDir string) string { return filepath.Base(tempDir) + "-" }

// LimitCPU limits the node and its children to a percentage of one core, from now on and across
// restarts. Zero removes the limit.
func (n *Node) LimitCPU(percent float64) {
	n.t.Helper()
	Must(n.t, n.cgroup().LimitCPU(percent))
}

// LimitMemory is like LimitCPU for memory. A node derives its budgets from the limit when it starts.
func (n *Node) LimitMemory(bytes int64) {
	n.t.Helper()
	if n.Disk != nil && bytes > 0 { // the kernel charges the node for what it has written to the image
		image, err := n.cgroup().SharedBytes()
		Must(n.t, err)
		bytes += image
	}
	Must(n.t, n.cgroup().LimitMemory(bytes))
}

// LimitDescriptors sets the hard limit of open files for the node's next starts. Zero removes it.
func (n *Node) LimitDescriptors(count int) {
	n.t.Helper()
	var script []byte
	if count > 0 {
		script = fmt.Appendf(nil, "ulimit -n %d\n", count)
	}
	Must(n.t, os.WriteFile(n.descriptors, script, 0o600))
}

// ExhaustDescriptors makes every open and accept of the running node fail with EMFILE, until the
// test calls release. Open files and connections keep working.
func (n *Node) ExhaustDescriptors() (release func()) {
	n.t.Helper()
	var before unix.Rlimit
	pid := n.PID()
	Must(n.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &before))
	Must(n.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: before.Max}, nil))
	return func() {
		n.t.Helper()
		Must(n.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil))
	}
}

// CPUTime returns the CPU time of the node and its children, over all starts.
func (n *Node) CPUTime() time.Duration {
	n.t.Helper()
	used, err := n.cgroup().CPUTime()
	Must(n.t, err)
	return used
}

// AnonymousBytes returns the anonymous memory of the node and its children.
func (n *Node) AnonymousBytes() int64 {
	n.t.Helper()
	bytes, err := n.cgroup().AnonymousBytes()
	Must(n.t, err)
	return bytes
}

// OOMKills returns how often the kernel has killed the node or a child for lack of memory.
func (n *Node) OOMKills() int {
	n.t.Helper()
	kills, err := n.cgroup().OOMKills()
	Must(n.t, err)
	return int(kills)
}

func (n *Node) cgroup() *cgroup.Group {
	n.t.Helper()
	if n.group == nil {
		n.t.Fatal("the node has no cgroup: set Config.Cgroup")
	}
	return n.group
}

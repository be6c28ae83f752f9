package host

import (
	"os"
	"path"
	"strconv"
	"strings"
)

// cgroupMemory returns the smallest memory limit among the process's control group and all groups
// above it, for cgroup versions 1 and 2.
func (r Root) cgroupMemory() (uint64, bool) {
	var least uint64
	for _, g := range r.memoryGroups() {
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
func (r Root) memoryGroups() (groups []memoryGroup) {
	for line := range strings.Lines(r.text("proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		base := r.path("sys/fs/cgroup")
		v1 := strings.Contains(","+fields[1]+",", ",memory,")
		if v1 {
			base = path.Join(base, "memory")
		} else if fields[0] != "0" || fields[1] != "" {
			continue
		}
		for dir := path.Clean("/" + fields[2]); ; dir = path.Dir(dir) {
			groups = append(groups, memoryGroup{Root(path.Join(base, dir)), v1})
			if dir == "/" {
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

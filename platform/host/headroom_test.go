package host

import "testing"

func TestHeadroomIsTheLeastOfAllLevels(t *testing.T) {
	const swap = "SwapFree: 2 kB\n"
	for name, c := range map[string]struct {
		self, meminfo string
		files         map[string]string
		free, limit   int64
	}{
		"no cgroup":             {"", "", nil, 8192, 10240},
		"a limit above the RAM": {"0::/a", "", map[string]string{"a/memory.max": "99999"}, 8192, 10240},
		"the cache is free":     {"0::/a", "", map[string]string{"a/memory.max": "1000", "a/memory.stat": "anon 300\nfile 600\nshmem 50\nsock 10"}, 640, 1000},
		"a sibling fills the parent": {"0::/a/b", "", map[string]string{
			"a/b/memory.max": "1000", "a/b/memory.stat": "anon 100", "a/memory.max": "2000", "a/memory.stat": "anon 1900",
		}, 100, 2000},
		"version 1 in a container": {"4:memory:/docker/x\n0::/", "", map[string]string{
			"memory/memory.limit_in_bytes": "1000", "memory/memory.stat": "rss 1\ntotal_rss 400\ntotal_cache 500",
		}, 600, 1000},
		"swap":           {"0::/a", swap, map[string]string{"a/memory.max": "1000", "a/memory.swap.max": "max"}, 2024, 1000},
		"swap forbidden": {"0::/a", swap, map[string]string{"a/memory.max": "1000", "a/memory.swap.max": "0"}, 1000, 1000},
		"swap forbidden in version 1": {"4:memory:/", swap, map[string]string{
			"memory/memory.limit_in_bytes": "1000", "memory/memory.memsw.limit_in_bytes": "1000",
		}, 1000, 1000},
	} {
		r := Root(t.TempDir())
		write(t, r.path("proc/self/cgroup"), c.self)
		write(t, r.path("proc/meminfo"), "MemTotal: 10 kB\nMemAvailable: 8 kB\n"+c.meminfo)
		for file, text := range c.files {
			write(t, r.path("sys/fs/cgroup", file), text)
		}
		if free, limit := r.Headroom(); free != c.free || limit != c.limit {
			t.Errorf("%s: %d of %d are free, want %d of %d", name, free, limit, c.free, c.limit)
		}
	}
}

func TestOOMKillsComeFromTheNearestGroup(t *testing.T) {
	for self, file := range map[string]string{"0::/a/b": "a/memory.events", "4:memory:/a": "memory/a/memory.oom_control"} {
		r := Root(t.TempDir())
		write(t, r.path("proc/self/cgroup"), self)
		write(t, r.path("proc/vmstat"), "oom_kill 7\n")
		write(t, r.path("proc/sys/kernel/random/boot_id"), "b\n")
		write(t, r.path("sys/fs/cgroup", file), "oom_kill_disable 0\noom 5\noom_kill 2\n")
		if k := r.OOMKills(); k.Boot != "b" || k.Machine != 7 || k.Group != 2 || k.GroupID == 0 {
			t.Errorf("%s: %+v", self, k)
		}
	}
}

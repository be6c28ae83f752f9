package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// group is a control group with a memory limit, of either version of the kernel's cgroups.
type group struct{ dir, killedIn string }

// newGroup makes one below the group that test/check/apart has made for this suite.
func (s *suite) newGroup(limit int) (*group, error) {
	for _, above := range s.groups {
		if _, err := os.Stat(filepath.Join(above, "memory.limit_in_bytes")); err == nil {
			return limited(filepath.Join(above, "small"), "memory.limit_in_bytes", "memory.oom_control", limit)
		}
		controllers, err := os.ReadFile(filepath.Join(above, "cgroup.controllers"))
		if err == nil && slices.Contains(strings.Fields(string(controllers)), "memory") {
			// Version 2 has no limits below a group with processes, unless it is the topmost.
			if err := os.WriteFile(filepath.Join(filepath.Dir(above), "cgroup.subtree_control"), []byte("+memory"), 0); err != nil {
				return nil, err
			}
			return limited(above+"-small", "memory.max", "memory.events", limit)
		}
	}
	return nil, errors.New("no control group for memory: start the suite with test/suites/small/run, on a kernel that has them")
}

func limited(dir, name, killedIn string, limit int) (*group, error) {
	g := &group{dir, killedIn}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(strconv.Itoa(limit)), 0); err != nil {
		return nil, errors.Join(fmt.Errorf("limit the memory: %w", err), os.Remove(dir))
	}
	return g, nil
}

// prefix is the command that runs another one in the group, with its own process id.
func (g *group) prefix() []string {
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, g.dir}
}

var kills = regexp.MustCompile(`(?m)^oom_kill (\d+)$`)

// killed is how many processes of the group the kernel has killed; -1 where it does not say.
func (g *group) killed() int {
	text, err := os.ReadFile(filepath.Join(g.dir, g.killedIn))
	if m := kills.FindSubmatch(text); err == nil && m != nil {
		n, _ := strconv.Atoi(string(m[1]))
		return n
	}
	return -1
}

// remove waits until the group's processes are gone.
func (g *group) remove() {
	for range 100 {
		if err := os.Remove(g.dir); err == nil || errors.Is(err, os.ErrNotExist) {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	fmt.Fprintln(os.Stderr, "left behind:", g.dir)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cairn/test/bench/measure"
	"cairn/test/bench/results"
	"cairn/test/card"
)

// program is a server that the benchmark can run.
type program struct {
	need   string        // the name under which run-compare provides the program
	client string        // the client library for the warm-up
	warmUp time.Duration // for a JVM: the longest warm-up of one node
	settle time.Duration // how long after its first records a new topic causes one-time writes
	// start starts one server for each of c.data and sets c.client.
	start func(ctx context.Context, o *options, c *cluster) error
}

// server is a running process.
type server interface {
	PID() int
	Running() bool
	Kill()
}

// cluster is the running servers of one program.
type cluster struct {
	program   *program
	nodes     int
	cardBytes int64    // 0 for the default
	mount     string   // options of the cards
	scratch   string   // a directory on the disk that holds the images
	prefix    []string // the command that runs a server in its cgroup, if any
	memoryMiB int      // the limit of that cgroup, or 0
	dir       string   // holds the configurations, the logs, and the data or the cards' mount points

	data    []string     // each node's data directory
	cards   []*card.Card // each node's card; empty on the fast disk
	servers []server
	client  client
	warmFor string // the row whose own load has last warmed up the servers
}

// start creates the data directories and starts the servers. Call stop also after an error.
func (c *cluster) start(ctx context.Context, o *options, onCard bool) error {
	for i := range c.nodes {
		disk := filepath.Join(c.dir, fmt.Sprintf("disk-%d", i+1))
		if onCard {
			mounted, err := card.MountSize(disk, card.Model{}, c.cardBytes)
			if err != nil {
				return err
			}
			c.cards = append(c.cards, mounted)
			if err := mounted.Remount(c.mount); err != nil {
				return err
			}
		}
		c.data = append(c.data, filepath.Join(disk, "data"))
		if err := os.MkdirAll(c.data[i], 0o700); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return c.program.start(ctx, o, c)
}

// stop kills the servers and deletes their data.
func (c *cluster) stop() error {
	err := c.setModel(card.Model{})
	if c.client != nil {
		c.client.close()
	}
	for _, s := range c.servers {
		s.Kill()
	}
	for _, mounted := range c.cards {
		err = errors.Join(err, mounted.Close())
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}

// log is the file for a node's output.
func (c *cluster) log(node int) string {
	return filepath.Join(c.dir, fmt.Sprintf("node-%d.log", node+1))
}

func (c *cluster) setModel(model card.Model) (err error) {
	for _, mounted := range c.cards {
		err = errors.Join(err, mounted.SetModel(model))
	}
	return err
}

// deleteTopic deletes a topic and waits until its files are gone, so that the deletion does not
// disturb the next trial.
func (c *cluster) deleteTopic(ctx context.Context, topic string) error {
	if err := c.client.deleteTopic(ctx, topic); err != nil {
		return fmt.Errorf("delete topic %s: %w", topic, err)
	}
	return retry(ctx, func(context.Context) error {
		return c.walk(func(path string, entry fs.DirEntry) error {
			if strings.Contains(entry.Name(), topic) {
				return fmt.Errorf("the deleted topic's %s still exists", path)
			}
			return nil
		})
	})
}

// walk visits everything in the data directories. It skips files that disappear meanwhile.
func (c *cluster) walk(visit func(path string, entry fs.DirEntry) error) error {
	for _, dir := range c.data {
		err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil {
				err = visit(path, entry)
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// writebackAfter starts the writeback of all files after a delay. Linux does this every 30 s by
// default, but the host may be configured otherwise. The returned function cancels the writeback
// or waits for it.
func (c *cluster) writebackAfter(delay time.Duration) (wait func() error) {
	done := make(chan error, 1)
	timer := time.AfterFunc(delay, func() {
		done <- c.walk(func(path string, entry fs.DirEntry) error {
			if !entry.Type().IsRegular() {
				return nil
			}
			f, err := os.Open(path)
			if err != nil {
				return err
			}
			defer f.Close()
			return unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
		})
	})
	return func() error {
		if timer.Stop() {
			return nil
		}
		return <-done
	}
}

// usage is the counters of all servers and cards at one moment.
type usage struct {
	at                time.Time
	cpu, jit          time.Duration
	memory, anonymous uint64
	written, flushes  uint64
}

func (c *cluster) usage() (u usage, err error) {
	for i, s := range c.servers {
		if !s.Running() {
			output, _ := os.ReadFile(c.log(i))
			return u, fmt.Errorf("node %d has exited; its output ends with:\n%s", i+1, output[max(len(output)-2000, 0):])
		}
		cpu, cpuErr := measure.CPU(s.PID())
		memory, memoryErr := measure.ResidentMemory(s.PID())
		if err := errors.Join(cpuErr, memoryErr); err != nil {
			return u, err
		}
		u.cpu, u.memory, u.anonymous = u.cpu+cpu, u.memory+memory.PSS, u.anonymous+memory.Anon
		if c.program.warmUp > 0 {
			u.jit += compilerTime(s.PID())
		}
	}
	for _, mounted := range c.cards {
		device, err := measure.DeviceOf(mounted.Dir)
		if err != nil {
			return u, err
		}
		written, writtenErr := device.Written()
		flushes, flushesErr := device.Flushes()
		if err := errors.Join(writtenErr, flushesErr); err != nil {
			return u, err
		}
		u.written, u.flushes = u.written+written, u.flushes+flushes
	}
	u.at = time.Now()
	return u, nil
}

// syncedUsage writes the page cache of the cluster's file systems out, and then reads the counters.
func (c *cluster) syncedUsage() (usage, error) {
	for _, dir := range append(slices.Clip(c.data), c.scratch) {
		f, err := os.Open(dir)
		if err != nil {
			return usage{}, err
		}
		if err := errors.Join(unix.Syncfs(int(f.Fd())), f.Close()); err != nil {
			return usage{}, fmt.Errorf("sync the file system of %s: %w", dir, err)
		}
	}
	return c.usage()
}

// since returns the CPU and memory figures of an interval in which the servers handled some records.
func (u usage) since(before usage, records int) results.Sample {
	jit := max(u.jit-before.jit, 0)
	seconds, cpu := u.at.Sub(before.at).Seconds(), milliseconds(u.cpu-before.cpu-jit)
	s := results.Sample{Seconds: seconds, CPU: cpu / seconds, JIT: milliseconds(jit) / seconds, Memory: float64(u.memory) / 1e6,
		Anonymous: float64(u.anonymous) / 1e6}
	if records > 0 {
		s.CPUPerRecord = cpu * 1e3 / float64(records)
	}
	return s
}

// compilerTime is the CPU time of a JVM's compiler threads. It omits threads that have exited.
func compilerTime(pid int) (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	for _, thread := range threads {
		if name, _ := os.ReadFile(thread + "/comm"); strings.Contains(string(name), " Compiler") {
			var nanoseconds int64
			stat, _ := os.ReadFile(thread + "/schedstat")
			_, _ = fmt.Sscan(string(stat), &nanoseconds)
			sum += time.Duration(nanoseconds)
		}
	}
	return sum
}

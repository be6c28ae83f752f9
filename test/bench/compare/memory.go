package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sort"
	"time"

	"golang.org/x/sys/unix"

	"cairn/test/bench/results"
	"cairn/test/nodes/cgroup"
)

// cgroupsMiB are the memory limits that the search can try.
var cgroupsMiB = []int{12, 16, 20, 24, 28, 32, 40, 48, 64, 128, 256, 384, 512, 768, 1024}

// memoryTrials is the number of trials of which the best counts: one pause of the machine must not decide.
const memoryTrials = 2

func memoryRows() []row {
	return []row{{id: "memory", table: "memory", title: "1,000 records/s, 12 partitions, one consumer", kind: confined,
		scenario: scenario{"memory", false, 1}, systems: []system{cairn, kafkaDefault, natsDefault},
		client: librdkafka, consumers: 1, partitions: 12, recordBytes: 100, rate: 1000,
		adapt: 5 * time.Second, duration: 15 * time.Second}}
}

// searchMemory finds the smallest cgroup in which each system's p99 is within twice its value without
// a limit. A cell gets the sample without a limit, and then the one in that cgroup.
func (b *bench) searchMemory(ctx context.Context, r row, cells []*results.Cell) {
	for i, cell := range cells {
		begin := time.Now()
		unlimited, err := b.unlimitedSample(ctx, r.systems[i], r)
		if err != nil {
			cell.Error = err.Error()
			progress("  %s FAILED: %s", cell.System, cell.Error)
			continue
		}
		// Clients would retry for minutes if the server thrashes or was killed. The timeout includes
		// the start, which is long for a JVM on a slow CPU, so it follows the trials without a limit.
		timeout := 2 * time.Since(begin) / memoryTrials
		progress("  %-18s no limit: %s", cell.System, describe(unlimited))
		sort.Search(len(cgroupsMiB), func(size int) bool {
			for range memoryTrials {
				bounded, cancel := context.WithTimeout(ctx, timeout)
				s, err := b.confinedTrial(bounded, r.systems[i], r, cgroupsMiB[size])
				cancel()
				if err != nil {
					progress("  %-18s %d MiB: %.100q", cell.System, cgroupsMiB[size], err)
					return false
				}
				progress("  %-18s %d MiB: %s", cell.System, cgroupsMiB[size], describe(s))
				if !s.Behind && s.P99 <= 2*unlimited.P99 {
					cell.CgroupMiB, cell.Samples = cgroupsMiB[size], []results.Sample{unlimited, s}
					return true
				}
			}
			return false
		})
		if cell.CgroupMiB == 0 {
			cell.Error = "the system has failed in every cgroup"
		}
	}
}

// unlimitedSample returns the trial without a limit that has the lowest p99.
func (b *bench) unlimitedSample(ctx context.Context, sys system, r row) (best results.Sample, err error) {
	for i := range memoryTrials {
		s, err := b.confinedTrial(ctx, sys, r, 0)
		if err != nil {
			return s, err
		}
		if i == 0 || s.P99 < best.P99 {
			best = s
		}
	}
	return best, nil
}

// confinedTrial starts a server in a new cgroup, and measures one trial. 0 means no limit.
func (b *bench) confinedTrial(ctx context.Context, sys system, r row, mib int) (s results.Sample, err error) {
	group, err := cgroup.New(fmt.Sprint("cairn-compare-", os.Getpid()))
	if err != nil {
		return s, err
	}
	c := &cluster{program: sys.program, nodes: 1, prefix: group.Prefix(), memoryMiB: mib,
		scratch: b.dir, dir: b.dir + "/" + b.name(sys.program.need)}
	defer func() { err = errors.Join(err, c.stop(), group.Remove()) }()
	if err := errors.Join(group.LimitMemory(int64(mib)<<20), evict(b.cairn), evict(b.latest), evict(b.nats)); err != nil {
		return s, err
	}
	r.adapt = max(r.adapt, sys.program.warmUp/2)
	if err := c.start(ctx, &b.options, false); err != nil {
		return s, err
	}
	s, _, err = b.trial(ctx, c, sys, r)
	return s, err
}

// evict removes an executable from the page cache, so that its pages count for the next cgroup that
// runs it. It ignores an empty path.
func evict(path string) error {
	if path == "" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/test/bench/measure"
	"cairn/test/bench/results"
	"cairn/test/bench/stream"
)

// probeDuration is the length of a search's short trials.
const probeDuration = 4 * time.Second

// bench is a run in progress.
type bench struct {
	options
	file      *results.File
	clusters  map[clusterKey]*cluster // of the current scenario
	journaled string                  // the mount point of diskFor, if it has mounted one
	serial    int                     // makes the names of topics and directories unique
}

type clusterKey struct {
	program *program
	nodes   int
}

// run measures the rows, and saves the results after each. A failed trial ends only the
// measurement of its system in its row.
func (b *bench) run(ctx context.Context, rows []row) (err error) {
	defer func() { err = errors.Join(err, b.stopClusters(), b.unmountDisk()) }()
	save := b.saver()
	long := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.table != "wear" })
	rows = rows[:len(rows)-len(long)] // the long rows come last
	for i, r := range rows {
		if i > 0 && r.scenario != rows[i-1].scenario {
			if err := b.stopClusters(); err != nil {
				return err
			}
		}
		progress("row %d of %d: %s", i+1, len(rows), r.id)
		cells := b.measureRow(ctx, r)
		if ctx.Err() != nil {
			return errors.New("interrupted: the results contain only the completed rows")
		}
		b.store(r, cells)
		if err := save(); err != nil {
			return err
		}
	}
	if err := b.stopClusters(); err != nil {
		return err
	}
	err = b.runTogether(ctx, long)
	return errors.Join(err, save())
}

// saver returns a function that adds the time since its last call to the results, and writes them.
func (b *bench) saver() func() error {
	at := time.Now()
	total, stolen := measure.Ticks()
	return func() error {
		now := time.Now()
		totalNow, stolenNow := measure.Ticks()
		b.file.Extend(now.Sub(at), 100*float64(stolenNow-stolen)/float64(max(totalNow-total, 1)))
		at, total, stolen = now, totalNow, stolenNow
		return b.file.Write(b.out)
	}
}

// runTogether measures rows at the same time. Each has its own card, and needs little CPU time.
func (b *bench) runTogether(ctx context.Context, rows []row) error {
	cells, errs := make([][]*results.Cell, len(rows)), make([]error, len(rows))
	var running sync.WaitGroup
	for i, r := range rows {
		progress("row %s, beside the other long rows", r.id)
		own := &bench{options: b.options, clusters: map[clusterKey]*cluster{}}
		own.dir += "/" + r.id
		running.Go(func() {
			cells[i] = own.measureRow(ctx, r)
			errs[i] = own.stopClusters()
		})
	}
	running.Wait()
	for i, r := range rows {
		if ctx.Err() == nil {
			b.store(r, cells[i])
		}
	}
	return errors.Join(errors.Join(errs...), ctx.Err())
}

// store adds a row to the results, or replaces the row from an earlier run.
func (b *bench) store(r row, cells []*results.Cell) {
	b.file.Rows = slices.DeleteFunc(b.file.Rows, func(old *results.Row) bool { return old.ID == r.id })
	b.file.Rows = append(b.file.Rows, &results.Row{ID: r.id, Table: r.table, Title: r.title, Card: r.card,
		Partitions: r.partitions, RecordBytes: r.recordBytes, Client: r.client, Cells: cells})
	all := allRows()
	position := func(r *results.Row) int {
		return slices.IndexFunc(all, func(other row) bool { return other.id == r.ID })
	}
	slices.SortFunc(b.file.Rows, func(x, y *results.Row) int { return position(x) - position(y) })
}

// measureRow starts all of the row's clusters first, and then lets the systems take turns.
func (b *bench) measureRow(ctx context.Context, r row) (cells []*results.Cell) {
	for _, s := range r.systems {
		if s.key == latest.key && b.release != "" {
			s.name = results.Release(b.release)
		}
		cells = append(cells, &results.Cell{System: s.name, Nodes: cmp.Or(s.nodes, r.nodes), Durable: s.durable})
	}
	if r.kind == confined {
		b.searchMemory(ctx, r, cells)
		return cells
	}
	// turn calls step for each system that has not failed. Odd rounds go in reverse order.
	turn := func(round int, step func(i int, c *cluster) error) {
		for i := range cells {
			if round%2 == 1 {
				i = len(cells) - 1 - i
			}
			if cells[i].Error != "" || ctx.Err() != nil {
				continue
			}
			key := clusterKey{r.systems[i].program, cells[i].Nodes}
			c, err := b.cluster(ctx, key, r)
			if err == nil {
				err = step(i, c)
			}
			if err != nil && ctx.Err() == nil {
				cells[i].Error = errors.Join(err, b.stopCluster(key)).Error()
				progress("  %s FAILED: %s", cells[i].System, cells[i].Error)
			}
		}
	}
	add := func(i int, s results.Sample) {
		cells[i].Samples = append(cells[i].Samples, s)
		progress("  %-18s ×%d %s", cells[i].System, cells[i].Nodes, describe(s))
	}
	turn(0, func(int, *cluster) error { return nil })
	rounds := cmp.Or(b.rounds, r.rounds)
	if b.short {
		rounds = cmp.Or(b.rounds, 1)
	}
	switch r.kind {
	case repeated:
		for round := range rounds {
			turn(round, func(i int, c *cluster) error {
				if round > 0 && b.rounds == 0 && r.card && !cells[i].Durable {
					return nil // these trials are long, and the card hardly affects their latency
				}
				sample, _, err := b.trial(ctx, c, r.systems[i], r)
				if err == nil {
					add(i, sample)
				}
				return err
			})
		}
	case searched:
		searches := make([]stream.Search, len(cells))
		for round, active := 0, true; active; round++ {
			active = false
			turn(round, func(i int, c *cluster) error {
				rate, long := searches[i].Next()
				if rate == 0 {
					return nil
				}
				probe := r
				probe.rate, active = rate, true
				if !long {
					probe.duration = probeDuration
				}
				sample, sustained, err := b.trial(ctx, c, r.systems[i], probe)
				if err == nil {
					add(i, sample)
					searches[i].Observe(sustained)
					cells[i].Sustained, cells[i].Unsustained = searches[i].Confirmed, searches[i].Failed
				}
				return err
			})
		}
	case idle:
		// CPU time is counted per process, so all clusters are measured over the same intervals.
		topics, before := make([]string, len(cells)), make([]usage, len(cells))
		turn(0, func(i int, c *cluster) (err error) {
			topics[i], err = b.idleTopic(ctx, c, r)
			return err
		})
		pause(ctx, b.scale(idleSettle+r.adapt))
		for round := 0; round <= rounds; round++ {
			if round > 0 {
				pause(ctx, b.scale(r.duration))
			}
			turn(0, func(i int, c *cluster) error {
				now, err := c.usage()
				if err == nil && round > 0 {
					add(i, now.since(before[i], 0))
				}
				before[i] = now
				return err
			})
		}
		turn(0, func(i int, c *cluster) error { return c.deleteTopic(ctx, topics[i]) })
	}
	return cells
}

func describe(s results.Sample) string {
	var b strings.Builder
	add := func(show bool, format string, args ...any) {
		if show {
			fmt.Fprintf(&b, format, args...)
		}
	}
	add(s.Offered > 0, "offered %.0f/s, ", s.Offered)
	add(s.Behind, "FELL BEHIND, ")
	add(s.Acknowledged > 0, "%.0f/s, p50 %.1f ms, p99 %.1f ms, ", s.Rate, s.P50, s.P99)
	add(s.Offered > 0, "growth %.0f ms, send lag %.1f ms, ", s.Growth, s.SendLag)
	add(s.Wear > 0, "%.1f bytes/byte, %.0f flushes/s, ", s.Wear, s.Flushes)
	add(s.RestartFlushes > 0, "%.0f flushes for the restart, ", s.RestartFlushes)
	add(s.JIT > 0, "JIT %.0f ms/s, ", s.JIT)
	add(true, "CPU %.1f ms/s, %.0f MB", s.CPU, s.Memory)
	add(s.CPUPerRecord > 0, ", %.3f µs per record", s.CPUPerRecord)
	add(s.Acknowledged > 0, ", read %d of %d", s.ReadBack, s.Acknowledged)
	add(s.ConsumeCPU > 0, " at %.3f µs", s.ConsumeCPU)
	return b.String()
}

// cluster returns a running cluster. It starts and warms up the cluster at its first use.
func (b *bench) cluster(ctx context.Context, key clusterKey, r row) (*cluster, error) {
	if c := b.clusters[key]; c != nil {
		return c, nil
	}
	dir, err := b.diskFor(r)
	if err != nil {
		return nil, err
	}
	c := &cluster{program: key.program, nodes: key.nodes, cardBytes: r.cardBytes, mount: r.mount,
		scratch: b.dir, dir: dir + "/" + b.name(key.program.need)}
	b.clusters[key] = c
	if err := c.start(ctx, &b.options, r.card); err != nil {
		return nil, fmt.Errorf("start %s: %w", key.program.need, err)
	}
	if err := b.warmUp(ctx, c); err != nil {
		return nil, fmt.Errorf("warm up %s: %w", key.program.need, err)
	}
	return c, nil
}

func (b *bench) stopCluster(key clusterKey) error {
	c := b.clusters[key]
	if c == nil {
		return nil
	}
	delete(b.clusters, key)
	return c.stop()
}

func (b *bench) stopClusters() (err error) {
	for key := range b.clusters {
		err = errors.Join(err, b.stopCluster(key))
	}
	return err
}

// name returns a name that no other name of the run contains.
func (b *bench) name(prefix string) string {
	b.serial++
	return fmt.Sprintf("%s%05d", prefix, b.serial)
}

// scale shortens a duration in a short run.
func (b *bench) scale(d time.Duration) time.Duration {
	if b.short {
		return max(d/10, min(d, time.Second/2))
	}
	return d
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// retry calls try until it succeeds, for at most setupTimeout.
func retry(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		pause(ctx, 50*time.Millisecond)
	}
}

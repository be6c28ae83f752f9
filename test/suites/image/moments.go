package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"cairn/test/image/disk"
	"cairn/test/nodes/box"
	"cairn/test/nodes/boxes"
)

const startMax = 30 * time.Second // of a node on this computer itself

// moments has a machine work while its disk remembers all that comes. Then it looks at the disk as it
// would have been, had the power failed at random moments: a node starts on it, and has everything.
func (s *suite) moments(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(s.rounds(5, 25))*time.Minute)
	defer cancel()
	machines, err := s.machines(dir, 1, open)
	if err != nil {
		return err
	}
	defer cut(machines)
	if err := together(ctx, machines); err != nil {
		return err
	}
	d := machines[0].Disk()
	d.Record()
	c := &chronicle{moment: d.Moment}
	writing, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- c.write(writing, machines[0].Address) }()
	err = awaitJournals(ctx, machines, func() int { records, _ := c.totals(); return records })
	journaling := d.Moment()
	boxes.Pause(ctx, time.Duration(s.rounds(6, 40))*time.Second)
	stop()
	if err := errors.Join(err, <-done); err != nil {
		return err
	}
	if err := machines[0].Cut(nil); err != nil {
		return err
	}
	count := s.rounds(5, 200)
	for i := range count {
		moment := 1 + s.random.IntN(d.Moment())
		if i%2 == 0 { // every other disk has a commit journal for certain
			moment = journaling + s.random.IntN(d.Moment()-journaling+1)
		}
		if err := s.look(ctx, d, c, moment, moment >= journaling, filepath.Join(dir, fmt.Sprint("moment-", i+1))); err != nil {
			return fmt.Errorf("power lost at request %d of %d to the disk: %w", moment, d.Moment(), err)
		}
	}
	records, znodes := c.totals()
	fmt.Printf("ok     %d disks that lost power at random moments of %d: whole, and nothing of %d records and %d znodes is missing\n", count, d.Moment(), records, znodes)
	return nil
}

// look starts a node on a disk as it was at a moment, which has what had been acknowledged by then.
// If journaled is true, the node must have replayed its commit journal.
func (s *suite) look(ctx context.Context, d *disk.Disk, c *chronicle, moment int, journaled bool, dir string) error {
	then, err := d.At(moment, s.random)
	if err != nil {
		return err
	}
	data, err := unpack(ctx, then, dir)
	if err != nil {
		return err
	}
	node, err := box.New(box.Config{Binary: filepath.Join(s.built, "cairn"), Data: data, Log: dir + ".log"})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	if err := node.Start(ctx); err != nil {
		return err
	}
	defer node.Kill()
	if err := c.find(ctx, moment, node.Kafka, node.ZooKeeper); err != nil {
		return err
	}
	node.Kill()
	if log, err := os.ReadFile(dir + ".log"); err != nil || journaled && !bytes.Contains(log, []byte(journalReplayed)) {
		return errors.Join(err, fmt.Errorf("the node does not say %q", journalReplayed))
	}
	return errors.Join(os.RemoveAll(dir), os.Remove(dir+".log"))
}

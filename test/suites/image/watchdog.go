package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cairn/test/budget"
	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

const watched = "watchdog armed"

// watchdog has a machine's disk answer no more, so that the node's loops stand still. The hardware's
// watchdog resets the machine, which then serves again.
func (s *suite) watchdog(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	image, err := s.flashed("amd64", dir, open)
	if err != nil {
		return err
	}
	d := disk.New(image, diskSize)
	m, err := machine.New(machine.Config{Board: "amd64", Memory: 256, Disk: d, Dir: dir, LAN: s.lan, Watchdog: true})
	if err != nil {
		return err
	}
	defer cut([]*machine.Machine{m})
	if err := together(ctx, []*machine.Machine{m}); err != nil {
		return err
	}
	if _, err := m.Serial.Await(ctx, watched); err != nil {
		return err
	}
	if err := s.use(ctx, m, "-keep", "kept"); err != nil {
		return err
	}
	d.Hang()
	began := time.Now()
	if err := s.use(ctx, m, "-patience", "2s"); err == nil { // which the node cannot finish
		return errors.New("the node serves without a disk")
	}
	if err := happens(ctx, m, "WATCHDOG"); err != nil {
		return err
	}
	if err := budget.CheckTime("the watchdog resets a machine whose node stands still", time.Since(began), budget.WatchdogReset); err != nil {
		return err
	}
	d.Resume()
	if err := happens(ctx, m, "RESET"); err != nil {
		return err
	}
	if err := serves(ctx, m); err != nil {
		return err
	}
	if err := s.use(ctx, m, "-find", "kept"); err != nil {
		return err
	}
	fmt.Println("ok     it returns by itself, with its data")
	return nil
}

// happens waits for an event of qemu's.
func happens(ctx context.Context, m *machine.Machine, event string) error {
	for {
		select {
		case is, ok := <-m.Monitor.Events():
			if is == event {
				return nil
			}
			if !ok {
				return fmt.Errorf("the machine ended without %s", event)
			}
		case <-ctx.Done():
			return fmt.Errorf("%s does not happen: %w", event, ctx.Err())
		}
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

// What the guest finds on its disk: a block that it has flushed, and 64 that it has not.
const (
	nothingYet = "found:  and 0 bytes"
	allOfIt    = "found: kept and 262144 bytes"
	flushed    = "found: kept and 0 bytes"
)

// disk proves that a cut takes what a machine has written and not flushed: the other parts rely on
// it. The guest is a Linux that knows nothing of cairn.
func (s *suite) disk(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	d := disk.New(strings.NewReader(""), 1<<20)
	m, err := machine.New(machine.Config{
		Board: "amd64", Memory: 128, Disk: d, Dir: dir, LAN: s.lan,
		Kernel: filepath.Join(s.built, "kernel-guest"), Initrd: filepath.Join(s.built, "initrd-guest"), CommandLine: "console=ttyS0 quiet panic=-1",
	})
	if err != nil {
		return err
	}
	defer cut([]*machine.Machine{m})
	for _, start := range []struct {
		finds string
		end   func() error
	}{
		{nothingYet, func() error { m.Kill(); return nil }},
		{allOfIt, func() error { return m.Cut(nil) }},
		{flushed, func() error { return m.Cut(nil) }},
	} {
		if err := m.On(); err != nil {
			return err
		}
		reported, err := m.Serial.Await(ctx, "found: ")
		if err == nil {
			_, err = m.Serial.Await(ctx, "written")
		}
		if err != nil {
			return err
		}
		if reported != start.finds {
			return fmt.Errorf("the guest says %q, want %q", reported, start.finds)
		}
		if d.Unflushed() == 0 {
			return errors.New("the guest writes, and nothing is in the disk's cache")
		}
		if err := start.end(); err != nil {
			return err
		}
	}
	fmt.Println("ok     a power cut takes what a machine has written and not flushed, and nothing else")
	return nil
}

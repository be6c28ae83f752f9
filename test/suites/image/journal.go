package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/test/clients"
	"cairn/test/image/machine"
)

// What a node logs when it begins to use its commit journal, and when it has found records there.
const (
	journalStarted  = "started the commit journal"
	journalReplayed = "replayed the commit journal"
)

const (
	journalStartMax = 2 * time.Minute
	// journaledMin is how many records are acknowledged between the start of the journals and a cut.
	journaledMin = 100
)

// awaitJournals waits until the commit journals of all machines hold records. The acknowledged
// function counts the records that clients have produced.
func awaitJournals(ctx context.Context, machines []*machine.Machine, acknowledged func() int) error {
	ctx, cancel := context.WithTimeout(ctx, journalStartMax)
	defer cancel()
	for i, m := range machines {
		if _, err := m.Serial.Await(ctx, journalStarted); err != nil {
			return fmt.Errorf("machine %d: %w", i+1, err)
		}
	}
	want := acknowledged() + journaledMin
	return clients.Until(ctx, func() error {
		if acknowledged() < want {
			return errors.New("too few records are acknowledged since the commit journal was started")
		}
		return nil
	})
}

// checkReplayed fails unless every machine, which must be serving, has replayed records since it
// booted.
func checkReplayed(ctx context.Context, machines []*machine.Machine) error {
	ctx, cancel := context.WithTimeout(ctx, checkMax) // the serial port lags behind
	defer cancel()
	for i, m := range machines {
		if _, err := m.Serial.Await(ctx, journalReplayed); err != nil {
			about := slices.DeleteFunc(slices.Clone(m.Serial.Lines()), func(line string) bool { return !strings.Contains(line, "journal") })
			return fmt.Errorf("machine %d: %w; it says %q", i+1, err, about)
		}
	}
	return nil
}

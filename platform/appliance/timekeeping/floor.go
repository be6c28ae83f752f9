package timekeeping

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

// useMax is longer than a version is in use. Firmware reads the 70 of a clock without a battery as
// 2070 (EDK2, PcatRealTimeClockRuntimeDxe), and records would then have times that never get old.
const useMax = 20 * 365 * 24 * time.Hour

// synchronisedSuffix names the file, next to the one of Remember, that has the last time at which
// the clock was known to be right.
const synchronisedSuffix = "-synchronised"

// Start corrects a clock that cannot be right: one that is before the build or before the last
// synchronised time, or decades after the build. Such a clock continues as Resume says. Start
// returns what it has added, and 0 if it left the clock alone. A missing file counts as no time.
//
// A clock that is merely before the time that Remember left in file is left alone. That time may
// have come from a hardware clock that was ahead and has been corrected since.
func Start(c Clock, built time.Time, file string) (added time.Duration, err error) {
	floor, err := latest(built, file+synchronisedSuffix)
	if now := c.Now(); !now.Before(floor) && !tooLate(now, built) {
		return 0, err
	}
	return Resume(c, built, file)
}

// Resume advances a clock that does not know the time to the latest time that is on record: that
// of the build, or one remembered in file. It returns what it has added.
//
// A clock is needed before the data partition is mounted. If Start had to set the clock without the
// file, call Resume once the file can be read.
func Resume(c Clock, built time.Time, file string) (added time.Duration, err error) {
	floor, err := latest(built, file, file+synchronisedSuffix)
	now := c.Now()
	if !now.Before(floor) && !tooLate(now, built) {
		return 0, err
	}
	return floor.Sub(now), errors.Join(err, c.Set(floor))
}

func tooLate(t, built time.Time) bool { return !built.IsZero() && t.Sub(built) > useMax }

// latest returns the latest of built and the plausible times that Remember left in files.
func latest(built time.Time, files ...string) (time.Time, error) {
	last := built
	var errs []error
	for _, file := range files {
		info, err := os.Stat(file)
		if err == nil && info.ModTime().After(last) && !tooLate(info.ModTime(), built) {
			last = info.ModTime()
		}
		if !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return last, errors.Join(errs...)
}

// Remember leaves the time in a file, as the time at which it was changed. The file stays empty, so
// a power cut cannot tear it.
func Remember(c Clock, file string) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("remember the time: %w", err)
	}
	now := c.Now()
	if err := errors.Join(os.Chtimes(file, now, now), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("remember the time: %w", err)
	}
	return nil
}

package timekeeping

import (
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// hardwareClock is the device of the first real-time clock (RTC).
const hardwareClock = "/dev/rtc0"

// Clock is a clock that can be corrected.
type Clock interface {
	Now() time.Time
	// Set sets the time without marking the clock as synchronised.
	Set(t time.Time) error
	// Step adds an offset immediately, and Slew adds it gradually. Both mark the clock as
	// synchronised, with a maximum error of e.
	Step(offset, e time.Duration) error
	Slew(offset, e, interval time.Duration) error
	// Keep writes the time to the hardware clock, if there is one.
	Keep() error
}

// System returns this machine's clock. Changing it requires CAP_SYS_TIME.
func System() Clock { return system{} }

type system struct{}

func (system) Now() time.Time { return time.Now() }

func (system) Set(t time.Time) error {
	// settimeofday(2) clears the kernel's synchronised state (ntp_clear).
	tv := unix.NsecToTimeval(t.UnixNano())
	if err := unix.Settimeofday(&tv); err != nil {
		return fmt.Errorf("set the clock to %s: %w", t.UTC().Format(time.DateTime), err)
	}
	return nil
}

func (system) Step(offset, e time.Duration) error {
	if _, err := unix.Adjtimex(step(offset, e)); err != nil {
		return fmt.Errorf("step the clock by %v: %w", offset, err)
	}
	return nil
}

func (system) Slew(offset, e, interval time.Duration) error {
	if _, err := unix.Adjtimex(slew(offset, e, interval)); err != nil {
		return fmt.Errorf("slew the clock by %v: %w", offset, err)
	}
	return nil
}

func (system) Keep() error {
	f, err := os.OpenFile(hardwareClock, os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // a device has nothing to flush
	t := time.Now().UTC()
	err = unix.IoctlSetRTCTime(int(f.Fd()), &unix.RTCTime{
		Sec: int32(t.Second()), Min: int32(t.Minute()), Hour: int32(t.Hour()),
		Mday: int32(t.Day()), Mon: int32(t.Month()) - 1, Year: int32(t.Year()) - 1900,
	})
	if err != nil {
		return fmt.Errorf("set %s: %w", hardwareClock, err)
	}
	return nil
}

// step builds the adjtimex request that adds an offset. It leaves STA_UNSYNC unset, which marks the
// clock as synchronised.
func step(offset, e time.Duration) *unix.Timex {
	t := synchronised(e)
	t.Modes |= unix.ADJ_SETOFFSET
	seconds := offset / time.Second
	rest := offset % time.Second
	if rest < 0 { // the kernel requires -0.3 s as -1 s + 0.7 s
		seconds--
		rest += time.Second
	}
	put(&t.Time.Sec, int64(seconds))
	put(&t.Time.Usec, int64(rest)) // nanoseconds, because of ADJ_NANO
	return t
}

// slew builds the adjtimex request that speeds up or slows down the clock. The time constant of the
// kernel's PLL is derived from the poll interval, as in ntpd and systemd-timesyncd.
func slew(offset, e, interval time.Duration) *unix.Timex {
	t := synchronised(e)
	t.Modes |= unix.ADJ_OFFSET | unix.ADJ_TIMECONST
	put(&t.Offset, int64(offset))
	put(&t.Constant, int64(max(bits.Len64(uint64(interval/time.Second))-1-4, 0)))
	return t
}

func synchronised(e time.Duration) *unix.Timex {
	t := &unix.Timex{
		Modes:  unix.ADJ_STATUS | unix.ADJ_NANO | unix.ADJ_MAXERROR | unix.ADJ_ESTERROR,
		Status: unix.STA_PLL,
	}
	put(&t.Maxerror, e.Microseconds())
	put(&t.Esterror, e.Microseconds())
	return t
}

// put sets a field whose width depends on the architecture.
func put[T int32 | int64](field *T, v int64) { *field = T(v) }

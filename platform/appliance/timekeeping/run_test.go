package timekeeping

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

var built = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)

// virtual is a clock that runs, and that only this test can see.
type virtual struct {
	mu    sync.Mutex // protects what follows
	ahead time.Duration
	steps []time.Duration
	slews []time.Duration
	kept  int
}

func at(t time.Time) *virtual { return &virtual{ahead: time.Until(t)} }

func (v *virtual) Now() time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	return time.Now().Round(0).Add(v.ahead)
}

func (v *virtual) Set(t time.Time) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ahead = time.Until(t)
	return nil
}

func (v *virtual) Step(offset, _ time.Duration) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ahead += offset
	v.steps = append(v.steps, offset)
	return nil
}

func (v *virtual) Slew(offset, _, _ time.Duration) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.slews = append(v.slews, offset)
	return nil
}

func (v *virtual) Keep() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.kept++
	return nil
}

// serve answers as an NTP server of stratum 2 whose clock is ahead of this machine's. first is the
// first byte: leap indicator, version and mode.
func serve(t *testing.T, ahead time.Duration, first byte) string {
	t.Helper()
	c, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() { c.Close(); <-done })
	go func() {
		defer close(done)
		b := make([]byte, 512)
		for {
			n, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			if n < 48 {
				continue
			}
			r := make([]byte, 48)
			r[0], r[1], r[2], r[3] = first, 2, 6, 0xec
			now := time.Now().Add(ahead)
			stamp := func(at int, t time.Time) {
				binary.BigEndian.PutUint32(r[at:], uint32(t.Unix()+2208988800)) // from 1900
				binary.BigEndian.PutUint32(r[at+4:], uint32(uint64(t.Nanosecond())<<32/1e9))
			}
			stamp(16, now.Add(-time.Minute)) // set last
			copy(r[24:32], b[40:48])         // when the client sent it
			stamp(32, now)
			stamp(40, now)
			c.WriteTo(r, from)
		}
	}()
	return c.LocalAddr().String()
}

const (
	right          = 0<<6 | 4<<3 | 4
	unsynchronised = 3<<6 | 4<<3 | 4
)

// A machine that starts in 1970 has the right time after one round, though a server is a year off.
func TestFromServers(t *testing.T) {
	truth := time.Until(built.AddDate(0, 1, 0)) // the site's time, which is not this machine's
	servers := []string{serve(t, truth, right), serve(t, truth+365*24*time.Hour, right), serve(t, truth, right), serve(t, truth, unsynchronised)}
	clock := at(time.Unix(100, 0))
	file := filepath.Join(t.TempDir(), "clock")
	reports, began := make(chan string, 10), time.Now()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		Run(ctx, Config{Clock: clock, Built: built, File: file, Servers: func() Servers { return Servers{Set: servers} },
			Report: func(what string) { reports <- what }})
	}()
	if got, want := <-reports, "the clock follows NTP (servers that agree: 2); ignoring these servers, which disagree: "+servers[1]; got != want {
		t.Errorf("report: %s\nwant: %s", got, want)
	}
	cancel()
	<-done
	if off := (clock.ahead - truth).Abs(); len(clock.steps) != 1 || off > time.Since(began) { // NTP errs by less than a round trip
		t.Errorf("off by %v after steps %v", off, clock.steps)
	}
	if clock.kept == 0 {
		t.Error("the hardware clock was not set")
	}
	// The next start is not before the last one's end.
	again := at(time.Unix(100, 0))
	if _, err := Start(again, built, file); err != nil || again.Now().Before(built.AddDate(0, 1, 0)) {
		t.Errorf("the next start is at %v: %v", again.Now(), err)
	}
}

// A router that starts in 1970 itself is not believed, and what is wrong is said.
func TestServersBeforeTheBuild(t *testing.T) {
	clock := at(built)
	var reported string
	k := &keeper{Config: Config{Clock: clock, Built: built, Report: func(what string) { reported = what },
		Servers: func() Servers { return Servers{Set: []string{serve(t, time.Until(time.Unix(1000, 0)), right)}} }}}
	k.round(t.Context())
	if len(clock.steps)+len(clock.slews) > 0 || !strings.Contains(reported, "the server reports 1970-01-01") {
		t.Errorf("corrected by %v %v: %s", clock.steps, clock.slews, reported)
	}
	if k.discipline.Next() != retryMin {
		t.Errorf("the next round is after %v", k.discipline.Next())
	}
}

func TestStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		missing, file := filepath.Join(t.TempDir(), "missing"), filepath.Join(t.TempDir(), "clock")
		if err := Remember(at(built.AddDate(0, 2, 0)), file); err != nil {
			t.Fatal(err)
		}
		future := filepath.Join(t.TempDir(), "future")
		if err := Remember(at(built.AddDate(45, 0, 0)), future); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			name  string
			start time.Time
			file  string
			want  time.Time
		}{
			{"no time was remembered", time.Unix(0, 0), missing, built},
			{"a time was remembered", time.Unix(0, 0), file, built.AddDate(0, 2, 0)},
			{"the hardware clock is ahead", built.AddDate(1, 0, 0), file, built.AddDate(1, 0, 0)},
			{"the firmware took 70 for 2070", time.Date(2070, 1, 1, 0, 0, 0, 0, time.UTC), file, built.AddDate(0, 2, 0)},
			{"and that was remembered", time.Unix(0, 0), future, built},
		} {
			clock := at(c.start)
			added, err := Start(clock, built, c.file)
			if off := clock.Now().Sub(c.want).Abs(); err != nil || off > 0 || (added == 0) != c.want.Equal(c.start) {
				t.Errorf("%s: starts at %v, %v were added: %v", c.name, clock.Now(), added, err)
			}
		}
	})
}

func TestServersOfTheSettingsAreAlone(t *testing.T) {
	if got := (Servers{Set: []string{"a"}, Learned: []string{"b"}}).names(); len(got) != 1 || got[0] != "a" {
		t.Errorf("asks %v", got)
	}
	if got := (Servers{Learned: []string{"b"}}).names(); len(got) != 2 || got[0] != "b" {
		t.Errorf("asks %v", got)
	}
}

// The same problem has the same words, from whichever port a server was asked.
func TestCauseNamesNoPortOfOurs(t *testing.T) {
	for want, err := range map[string]func(port int) error{
		"ntp.lan: cannot resolve the name": func(port int) error {
			return &net.DNSError{Name: "ntp.lan", Err: fmt.Sprintf("read udp [::1]:%d->[::1]:53: connection refused", port)}
		},
		"ntp.lan: connection refused": func(port int) error {
			return fmt.Errorf("ask: %w", &net.OpError{Op: "read", Source: &net.UDPAddr{Port: port}, Err: syscall.ECONNREFUSED})
		},
	} {
		for _, port := range []int{1, 2} {
			if got := cause("ntp.lan", err(port)).Error(); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
	}
}

package timekeeping

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const year = 365 * 24 * time.Hour

// offline is a keeper whose only NTP server is not synchronised.
func offline(t *testing.T, clock Clock) *keeper {
	server := serve(t, 0, unsynchronised)
	return &keeper{Config: Config{
		Clock: clock, Built: built, File: filepath.Join(t.TempDir(), "time"),
		Servers: func() Servers { return Servers{Set: []string{server}} },
	}}
}

// boot returns the time of a machine that starts as the appliance does: first without its file.
func boot(t *testing.T, hardware time.Time, file string) time.Time {
	t.Helper()
	clock, second := at(hardware), Start
	if added, _ := Start(clock, built, file+"-not-mounted"); added != 0 {
		second = Resume
	}
	if _, err := second(clock, built, file); err != nil {
		t.Fatal(err)
	}
	return clock.Now()
}

func near(a, b time.Time) bool { return a.Sub(b).Abs() < time.Minute }

func TestOnlySynchronisedTimeOverrulesTheHardwareClock(t *testing.T) {
	last := built.Add(5 * year)
	for _, c := range []struct {
		name           string
		synchronised   bool
		hardware, want time.Time
	}{
		{"was ahead and is corrected", false, built.Add(year), built.Add(year)},
		{"is corrected to just after the build", false, built.Add(time.Second), built},
		{"has no battery", false, time.Unix(0, 0), last},
		{"shows 2070", false, built.Add(44 * year), last},
		{"fell behind a synchronised time", true, built.Add(year), last},
		{"kept running", true, built.Add(6 * year), built.Add(6 * year)},
	} {
		k := offline(t, at(last))
		k.verified = c.synchronised
		k.remember()
		if got := boot(t, c.hardware, k.File); !near(got, c.want) {
			t.Errorf("a hardware clock that %s: starts at %v, want %v", c.name, got, c.want)
		}
	}
}

// An admin's time replaces every remembered one, even a later one that counted as synchronised.
func TestSetByHand(t *testing.T) {
	clock, want := at(built.Add(5*year)), built.Add(year)
	k := offline(t, clock)
	k.verified = true
	k.remember()
	requests, stopped := make(chan Request), make(chan struct{})
	k.Requests = requests
	ctx, cancel := context.WithCancel(t.Context())
	go func() { Run(ctx, k.Config); close(stopped) }()
	defer func() { cancel(); <-stopped }()
	set := func(to time.Time) error {
		done := make(chan error, 1)
		requests <- Request{Time: to, Received: time.Now(), Done: done}
		return <-done
	}
	if err := set(want); err != nil || !near(clock.Now(), want) || clock.kept == 0 {
		t.Fatalf("the clock shows %v, and the hardware clock was set %d times: %v", clock.Now(), clock.kept, err)
	}
	for _, hardware := range []time.Time{time.Unix(0, 0), built.Add(time.Hour), want} {
		if got := boot(t, hardware, k.File); !near(got, want) {
			t.Errorf("with a hardware clock at %v the next start is at %v", hardware, got)
		}
	}
	for _, wrong := range []time.Time{{}, built.Add(-time.Hour), built.Add(21 * year)} {
		if err := set(wrong); err == nil || !strings.Contains(err.Error(), "out of range") || !near(clock.Now(), want) {
			t.Errorf("%v: the clock shows %v: %v", wrong, clock.Now(), err)
		}
	}
}

func TestNTPHasPrecedence(t *testing.T) {
	truth := built.Add(year)
	clock, server := at(built), serve(t, time.Until(truth), right)
	k := offline(t, clock)
	k.Servers = func() Servers { return Servers{Set: []string{server}} }
	k.Peers = func() []Sample { return []Sample{{"node 2", year, time.Second}} }
	k.round(t.Context())
	if err := k.setByHand(Request{Time: built.Add(2 * year), Received: time.Now()}); err == nil || !near(clock.Now(), truth) {
		t.Errorf("the clock shows %v: %v", clock.Now(), err)
	}
	if got := boot(t, built.Add(time.Hour), k.File); !near(got, truth) {
		t.Errorf("the time from NTP was not remembered as synchronised: the next start is at %v", got)
	}
}

func TestTimeFromPeers(t *testing.T) {
	start := built.Add(5 * year)
	for _, c := range []struct {
		name    string
		offsets []time.Duration
		moves   time.Duration
		source  Source
	}{
		{"none", nil, 0, ""},
		{"one", []time.Duration{-4 * year}, -4 * year, Cluster},
		{"within the error", []time.Duration{time.Second}, 0, Cluster},
		{"two that disagree", []time.Duration{-year, year}, 0, ""},
		{"a majority", []time.Duration{year, -year, -year}, -year, Cluster},
		{"before the build", []time.Duration{-6 * year}, 0, ""},
	} {
		clock := at(start)
		before := clock.ahead
		k := offline(t, clock)
		var source Source
		k.Synchronised = func(s Source) { source = s }
		k.Peers = func() (peers []Sample) {
			for _, offset := range c.offsets {
				peers = append(peers, Sample{"node", offset, time.Second})
			}
			return peers
		}
		k.round(t.Context())
		if moved := clock.ahead - before; !near(start.Add(moved), start.Add(c.moves)) || (moved == 0) != (c.moves == 0) || source != c.source {
			t.Errorf("%s: the clock moved by %v with source %q, want %v and %q", c.name, moved, source, c.moves, c.source)
		}
		if len(clock.steps)+len(clock.slews) > 0 {
			t.Errorf("%s: the kernel was told that the clock is synchronised", c.name)
		}
		if err := k.setByHand(Request{Time: start, Received: time.Now()}); (err != nil) != (c.source == Cluster) {
			t.Errorf("%s: setting the clock by hand gives %v", c.name, err)
		}
	}
}

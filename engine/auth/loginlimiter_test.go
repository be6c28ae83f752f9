package auth

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"testing"
	"time"
)

var (
	errWrong    = refuse("wrong password")
	here, there = netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("192.0.2.8")
)

func addressNumber(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
}

// guesses makes 100 failing attempts per second for a minute, and returns how many of them would
// have succeeded with the right password.
func guesses(g *loginLimiter, nth func(i int) loginAttempt) (checked int) {
	for i := range 6000 {
		a := nth(i)
		a.now = time.Duration(i) * 10 * time.Millisecond
		if g.admits(a) {
			checked++
		}
		_ = g.settle(a, errWrong)
	}
	return checked
}

func TestGuessingIsBoundedAndOthersGetIn(t *testing.T) {
	for _, c := range []struct {
		name      string
		returning bool
		nth       func(i int) loginAttempt
		most      int
	}{
		{"one user", false, func(int) loginAttempt { return loginAttempt{name: "anna", exists: true, from: here} }, 41},
		{"an unknown user", false, func(int) loginAttempt { return loginAttempt{name: "nobody", from: here} }, 41},
		{"a user who has logged in from the address", true, func(int) loginAttempt { return loginAttempt{name: "anna", exists: true, from: here} }, 221},
		{"one IPv6 network", false, func(i int) loginAttempt {
			return loginAttempt{name: "anna", exists: true, from: netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 14: byte(i >> 8), 15: byte(i)})}
		}, 41},
		{"50 users", false, func(i int) loginAttempt { return loginAttempt{name: strconv.Itoa(i % 50), exists: true, from: here} }, 260},
		{"50 addresses", false, func(i int) loginAttempt { return loginAttempt{name: "anna", exists: true, from: addressNumber(i % 50)} }, 260},
	} {
		var g loginLimiter
		if c.returning {
			_ = g.settle(c.nth(0), nil)
		}
		if n := guesses(&g, c.nth); n < failuresMax || n > c.most {
			t.Errorf("%s: %d of 6000 guesses were checked, want at most %d", c.name, n, c.most)
		}
		now := time.Minute
		for _, a := range []loginAttempt{{name: "bert", exists: true, from: here, now: now}, {name: "anna", exists: true, from: there, now: now}} {
			if err := g.settle(a, nil); err != nil {
				t.Errorf("%s: %s is locked out at %v", c.name, a.name, a.from)
			}
		}
		last := c.nth(5999)
		if last.now = now + suspectPause; !g.admits(last) {
			t.Errorf("%s: the limit does not end", c.name)
		}
	}
}

// A right password that arrives over the limit gets the same response as a wrong one, even if the
// login began before the limit was reached.
func TestRightPasswordOverTheLimitIsNotRevealed(t *testing.T) {
	var g loginLimiter
	a := loginAttempt{name: "anna", exists: true, from: here}
	for i := range failuresMax {
		if err := g.settle(a, errWrong); !errors.Is(err, errWrong) {
			t.Fatalf("failure %d: %v", i, err)
		}
	}
	if err := g.settle(a, nil); !errors.Is(err, errRateLimited) {
		t.Errorf("the right password: %v", err)
	}
	if a.now += failureDecay; g.settle(a, nil) != nil {
		t.Error("the right password is still rejected after the pause")
	}
}

func TestOldPasswordDoesNotLockOutTheSameUser(t *testing.T) {
	for name, c := range map[string]struct {
		every       time.Duration
		fingerprint [32]byte
	}{"SCRAM, every second": {time.Second, [32]byte{}}, "PLAIN, in a loop": {time.Millisecond, [32]byte{1}}} {
		var g loginLimiter
		good := loginAttempt{name: "anna", exists: true, from: here}
		for range 500 {
			if err := g.settle(good, nil); err != nil {
				t.Fatalf("%s: locked out after %v", name, good.now)
			}
			good.now += c.every
			stale := good
			stale.fingerprint = c.fingerprint
			_ = g.settle(stale, errWrong)
		}
	}
}

// Whatever other clients do, a client that never sends a wrong password is never rejected, and the
// limiter's responses do not depend on whether a user exists.
func TestLimiterProperties(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		var existing, missing loginLimiter
		now := time.Duration(0)
		for range 2000 {
			now += time.Duration(r.IntN(100)) * time.Millisecond
			a := loginAttempt{name: strconv.Itoa(r.IntN(6)), from: addressNumber(r.IntN(6)), now: now}
			if a.name == "0" && a.from == addressNumber(0) {
				if a.exists = true; existing.settle(a, nil) != nil {
					t.Fatalf("seed %d: the right password is rejected at %v", seed, now)
				}
				continue
			}
			want := missing.settle(a, errWrong)
			if a.exists = true; !errors.Is(existing.settle(a, errWrong), want) {
				t.Fatalf("seed %d: the response at %v reveals that the user exists", seed, now)
			}
		}
	}
}

func TestLimiterMemoryIsBounded(t *testing.T) {
	for _, step := range []time.Duration{time.Microsecond, 0} {
		var g loginLimiter
		anna := loginAttempt{name: "anna", exists: true, from: here}
		for range failuresMax {
			_ = g.settle(anna, errWrong)
		}
		for i := range 3 * limiterEntriesMax {
			now := time.Duration(i)*step + 1
			_ = g.settle(loginAttempt{name: strconv.Itoa(i), from: addressNumber(i), now: now}, errWrong)
			_ = g.settle(loginAttempt{name: "bert", exists: true, from: addressNumber(i), now: now}, nil)
		}
		if n := max(len(g.unknown), len(g.addresses), len(g.successes)); n > limiterEntriesMax {
			t.Errorf("a map has %d entries", n)
		}
		if g.admits(anna) {
			t.Error("invented names have evicted the count of an existing user")
		}
	}
}

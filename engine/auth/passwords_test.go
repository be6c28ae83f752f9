package auth

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"
)

func TestPasswordsAreRememberedUntilTheUserChanges(t *testing.T) {
	t.Parallel()
	users := New(&Memory{})
	if err := users.Create(t.Context(), "anna", "correct horse", Viewer, false); err != nil {
		t.Fatal(err)
	}
	var now time.Duration
	p := NewPasswords(users, func() time.Duration { return now })
	from := netip.MustParseAddr("10.0.0.1")
	check := func(password string) error {
		who, err := p.Check(from, "anna", password)
		if err == nil && (who.Name != "anna" || p.RoleOf(who) != Viewer) {
			t.Errorf("%v is %q", who, p.RoleOf(who))
		}
		return err
	}
	// computed tells whether a hash is computed for a right password: nothing else needs this lock.
	computed := func() bool {
		users.hashing.Lock()
		done := make(chan error, 1)
		go func() { done <- check("correct horse") }()
		select {
		case err := <-done:
			users.hashing.Unlock()
			if err != nil {
				t.Error(err)
			}
			return false
		case <-time.After(100 * time.Millisecond):
			users.hashing.Unlock()
			if err := <-done; err != nil {
				t.Error(err)
			}
			return true
		}
	}
	for _, step := range []struct {
		after time.Duration
		want  bool
	}{{0, true}, {0, false}, {knownTime, false}, {knownTime, false}, {knownTime + 1, true}} {
		if now += step.after; computed() != step.want {
			t.Errorf("%v after the last request: computed %v", step.after, !step.want)
		}
	}
	if err := users.SetPassword(t.Context(), "anna", "battery staple"); err != nil {
		t.Fatal(err)
	}
	if err := check("correct horse"); !IsRefusal(err) {
		t.Errorf("the old password: %v", err)
	}
	if err := check("battery staple"); err != nil {
		t.Errorf("the new password: %v", err)
	}
	if err := users.Delete(t.Context(), "anna"); err != nil {
		t.Fatal(err)
	}
	if err := check("battery staple"); !IsRefusal(err) || p.Needed() {
		t.Errorf("a deleted user: %v", err)
	}
	for range failuresMax {
		_, _ = p.Check(from, "bert", "battery staple") // as above
	}
	if _, err := p.Check(from, "bert", "battery staple"); !errors.Is(err, ErrGuessed) {
		t.Errorf("after many wrong passwords: %v", err)
	}
}

func TestRememberedPasswordsAreBounded(t *testing.T) {
	t.Parallel()
	p := NewPasswords(New(&Memory{}), nil)
	mark := func(i int) (m [32]byte) { copy(m[:], fmt.Sprint(i)); return m }
	for i := range 3 * knownMax {
		p.remember(mark(i), knownPassword{until: time.Duration(i)})
	}
	if _, newest := p.known[mark(3*knownMax-1)]; !newest || len(p.known) != knownMax {
		t.Errorf("%d passwords, the newest among them: %v", len(p.known), newest)
	}
}

package auth

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/xdg-go/scram"
)

// beginSCRAM runs a SCRAM login up to the client's proof, and returns a function that sends it.
func beginSCRAM(t *testing.T, u *Users, mechanism, password string) (finish func() error) {
	t.Helper()
	client, err := map[string]scram.HashGeneratorFcn{ScramSHA256: scram.SHA256, ScramSHA512: scram.SHA512}[mechanism].NewClient("anna", password, "")
	if err != nil {
		t.Fatal(err)
	}
	talk := client.NewConversation()
	l, _ := u.Begin(mechanism, here, 0)
	first, _ := talk.Step("")
	challenge, _, err := l.Step([]byte(first))
	return func() error {
		if err != nil {
			return err
		}
		proof, _ := talk.Step(string(challenge))
		_, _, err := l.Step([]byte(proof))
		return err
	}
}

// acceptedBy lists the ways in which anna can log in with a password.
func acceptedBy(t *testing.T, u *Users, http *Passwords, password string) (ways []string) {
	t.Helper()
	u.limiter = loginLimiter{}
	for _, m := range Stored {
		if beginSCRAM(t, u, m, password)() == nil {
			ways = append(ways, m)
		}
	}
	if _, err := http.Check(here, "anna", password); err == nil {
		ways = append(ways, Plain)
	}
	l := u.BeginDigestMD5(here, 0, nil)
	challenge, _, _ := l.Step(nil)
	_, response, _ := RespondDigestMD5(challenge, "anna", password)
	if _, _, err := l.Step(response); err == nil {
		ways = append(ways, DigestMD5)
	}
	return ways
}

func TestPasswordChangeEndsTheOldPassword(t *testing.T) {
	t.Parallel()
	u := New(new(Memory))
	http := NewPasswords(u, func() time.Duration { return 0 })
	wall := time.Unix(1_800_000_000, 0)
	set := func(mechanism string, c Credential) error {
		return u.Alter(t.Context(), "anna", func(now User) (User, error) { return now.WithSalted(mechanism, c, wall), nil })
	}
	byKafka := func(mechanism string) func(string) error {
		return func(password string) error {
			c, err := FromPassword(mechanism, password)
			return errors.Join(err, set(mechanism, c))
		}
	}
	after := func(d time.Duration, change func(string) error) func(string) error {
		return func(password string) error { wall = wall.Add(d); return change(password) }
	}
	retry := func(string) error {
		anna, _ := u.Find("anna")
		c, _ := anna.Credential(ScramSHA512)
		return set(ScramSHA512, c)
	}
	all := []string{ScramSHA256, ScramSHA512, Plain, DigestMD5}
	old := ""
	for _, step := range []struct {
		name     string
		change   func(password string) error
		password string
		want     []string
	}{
		{"create", func(p string) error { return u.Create(t.Context(), "anna", p, Viewer, true) }, "password 1", all},
		{"Kafka replaces SHA-512", byKafka(ScramSHA512), "password 2", []string{ScramSHA512, Plain}},
		{"Kafka adds SHA-256", after(time.Minute, byKafka(ScramSHA256)), "password 2", all[:3]},
		{"Kafka retries a request", retry, "password 2", all[:3]},
		{"Kafka replaces SHA-256", byKafka(ScramSHA256), "password 3", []string{ScramSHA256, Plain}},
		{"Kafka adds SHA-512 later", after(time.Hour, byKafka(ScramSHA512)), "password 3a", []string{ScramSHA512, Plain}},
		{"Kafka adds SHA-256 after the clock was set back", after(-time.Hour, byKafka(ScramSHA256)), "password 3b", []string{ScramSHA256, Plain}},
		{"a script begins with the missing mechanism", after(time.Hour, byKafka(ScramSHA512)), "password 3c", []string{ScramSHA512, Plain}},
		{"the script sets the other mechanism", byKafka(ScramSHA256), "password 3c", all[:3]},
		{"passwd", func(p string) error { return u.SetPassword(t.Context(), "anna", p) }, "password 4", all},
		{"passwd without ZooKeeper", func(p string) error { return u.SetPasswordAndZooKeeper(t.Context(), "anna", p, false) }, "password 5", all[:3]},
		{"passwd with ZooKeeper", func(p string) error { return u.SetPasswordAndZooKeeper(t.Context(), "anna", p, true) }, "пароль za 5 €", all},
	} {
		if err := step.change(step.password); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if old != "" && old != step.password {
			if got := acceptedBy(t, u, http, old); got != nil {
				t.Errorf("%s: the old password still works for %v", step.name, got)
			}
		}
		anna, _ := u.Find("anna")
		if got := acceptedBy(t, u, http, step.password); !slices.Equal(got, step.want) || anna.Role() != Viewer || anna.ZooKeeper() != slices.Contains(got, DigestMD5) {
			t.Errorf("%s: the new password works for %v, want %v; role %q, ZooKeeper %v", step.name, got, step.want, anna.Role(), anna.ZooKeeper())
		}
		old = step.password
	}

	finish := beginSCRAM(t, u, ScramSHA256, old)
	if err := byKafka(ScramSHA256)("password 6"); err != nil || finish() == nil {
		t.Errorf("a login that began before the change succeeds with the old password (%v)", err)
	}
	if err := byKafka(ScramSHA512)("password 7"); err != nil || !slices.Equal(acceptedBy(t, u, http, "password 6"), []string{ScramSHA256}) {
		t.Errorf("PLAIN does not use the credential that was added last (%v)", err)
	}
}

func TestPlainLoginToZooKeeper(t *testing.T) {
	t.Parallel()
	u := New(new(Memory))
	for name, role := range map[string]Role{"root": Admin, "eve": Viewer, "anna": NoRole} {
		if err := u.Create(t.Context(), name, "correct horse", role, name == "anna"); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, password string
		encrypted, ok  bool
	}{
		{"root", "correct horse", true, true}, {"root", "correct horse", false, false}, {"root", "wrong horse", true, false},
		{"anna", "correct horse", true, true}, {"eve", "correct horse", true, false}, {"nobody", "correct horse", true, false},
		{"jaas", "of the file", true, true}, {"jaas", "", true, false},
	} {
		l := u.BeginDigestMD5(here, 0, map[string]string{"jaas": "of the file"})
		if c.encrypted {
			l.OfferPlain()
		}
		challenge, _, _ := l.Step(nil)
		if offered := RespondPlain(challenge, c.name, c.password) != nil; offered != c.encrypted {
			t.Errorf("%+v: PLAIN is offered: %v", c, offered)
		}
		if _, who, err := l.Step([]byte("\x00" + c.name + "\x00" + c.password)); (err == nil) != c.ok || (who != nil) != c.ok {
			t.Errorf("%+v: %v, %v", c, who, err)
		}
	}
}

func TestNewPasswordsAreHashedWithinTheBudget(t *testing.T) {
	u := New(new(Memory))
	var inTurn bool
	u.Budget = func(work func()) { inTurn = true; work(); inTurn = false }
	err := u.Alter(t.Context(), "anna", func(now User) (User, error) {
		if !inTurn {
			t.Error("the change runs outside the budget")
		}
		return now.WithPassword("a-long-password")
	})
	if err != nil || u.Count() != 1 {
		t.Errorf("%d users: %v", u.Count(), err)
	}
}

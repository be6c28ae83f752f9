package identity

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/platform/vfs"
)

func newKey(t *testing.T) Key {
	t.Helper()
	k, err := NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// A secret is read as people type it, and one wrong character is found.
func TestSecretsAsPeopleTypeThem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := Secret{[secretBytes]byte(rapid.SliceOfN(rapid.Byte(), secretBytes, secretBytes).Draw(t, "secret"))}
		text := s.Text()
		typed := map[string]string{
			"as it is": text, "capitals": strings.ToUpper(text), "no dashes": strings.ReplaceAll(text, "-", ""),
			"blanks": " " + strings.ReplaceAll(text, "-", "  ") + "\r\n", "a word processor's dashes": "\ufeff“" + strings.ReplaceAll(text, "-", "–") + "”",
			"letters for digits": strings.NewReplacer("0", "O", "1", "l").Replace(text),
		}
		for how, text := range typed {
			if got, err := ParseSecret(text); err != nil || got != s {
				t.Errorf("%s: %q: %v", how, text, err)
			}
		}
		at := rapid.IntRange(0, len(text)-1).Draw(t, "at")
		if next := at + 1; next < len(text) && text[at] != '-' && text[next] != '-' && text[at] != text[next] {
			if _, err := ParseSecret(text[:at] + text[next:next+1] + text[at:next] + text[next+1:]); err == nil {
				t.Errorf("%q with the characters at %d in each other's place", text, at)
			}
		}
		wrong := rapid.SampledFrom([]rune(digits)).Draw(t, "wrong")
		if text[at] == '-' || rune(text[at]) == wrong {
			return
		}
		changed := text[:at] + string(wrong) + text[at+1:]
		if _, err := ParseSecret(changed); err == nil || strings.Contains(err.Error(), changed) {
			t.Errorf("%q instead of %q: %v", changed, text, err)
		}
	})
	for _, text := range []string{"", "abcd", strings.Repeat("0", 37), "ü", strings.Repeat("u", 36)} {
		if _, err := ParseSecret(text); err == nil || text != "" && strings.Contains(err.Error(), text) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// Neither a secret nor a private key gets into a text by accident.
func TestNothingSecretPrints(t *testing.T) {
	s, err := NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	k := newKey(t)
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x", "%q", "%d"} {
		if got := fmt.Sprintf(verb, s); got != "(secret)" {
			t.Errorf("%s of a secret: %s", verb, got)
		}
		if got := fmt.Sprintf(verb, struct{ K Key }{k}); strings.Contains(got, fmt.Sprintf("%x", k.private.Seed()[:4])) || !strings.Contains(got, k.Public().String()) {
			t.Errorf("%s of a key: %s", verb, got)
		}
	}
}

// The machine has the same key after every start, and a power cut takes none that was returned.
func TestTheMachinesKeyStays(t *testing.T) {
	fs := vfs.NewMem()
	if err := fs.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	if err := fs.SyncDir("."); err != nil {
		t.Fatal(err)
	}
	k, err := ReadOrMake(fs, "data", rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	again, err := ReadOrMake(fs.CrashStrict(), "data", nil)
	if err != nil || again.Public() != k.Public() || !bytes.Equal(again.private, k.private) {
		t.Errorf("%v after a power cut, was %v: %v", again, k, err)
	}
	for _, damaged := range []string{"", "hello", "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"} {
		if err := vfs.WriteFile(fs, "data/"+File, []byte(damaged)); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadOrMake(fs, "data", rand.Reader); err == nil || !strings.Contains(err.Error(), File) {
			t.Errorf("%q is taken for a key: %v", damaged, err)
		}
	}
}

// recorded is what one end has sent.
type recorded struct {
	net.Conn
	sent bytes.Buffer
}

func (r *recorded) Write(b []byte) (int, error) {
	r.sent.Write(b)
	return r.Conn.Write(b)
}

// connected are both ends of a connection.
func connected(t *testing.T) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if a, err = net.Dial("tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, end := range []net.Conn{a, b} {
		_ = end.SetDeadline(time.Now().Add(10 * time.Second))
		t.Cleanup(func() { _ = end.Close() })
	}
	return a, b
}

// shake has two ends do a handshake, and passes a byte each way.
func shake(t *testing.T, client, server *tls.Config) (c, s *tls.Conn, cerr, serr error) {
	t.Helper()
	a, b := connected(t)
	c, s = tls.Client(a, client), tls.Server(b, server)
	done := make(chan error, 1)
	go func() {
		_, err := s.Read(make([]byte, 1))
		if err == nil {
			_, err = s.Write([]byte("b"))
		}
		_ = b.Close()
		done <- err
	}()
	_, cerr = c.Write([]byte("a"))
	if cerr == nil {
		_, cerr = c.Read(make([]byte, 1))
	}
	_ = a.Close()
	return c, s, cerr, <-done
}

func is(k Key) func(Public) bool { return func(p Public) bool { return p == k.Public() } }

func noSecret() (Secret, bool) { return Secret{}, false }

// Machines talk to those whose keys are on the list and to no other, whatever their clocks say.
func TestMachinesKnowEachOther(t *testing.T) {
	a, b, thief := newKey(t), newKey(t), newKey(t)
	list := map[Public]bool{a.Public(): true, b.Public(): true}
	machine := func(k Key) *Machine {
		m, err := NewMachine(k, func(p Public) bool { return list[p] })
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	at := func(c *tls.Config, year int) *tls.Config {
		c.Time = func() time.Time { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC) }
		return c
	}
	for _, years := range [][2]int{{1970, 2026}, {2026, 1970}, {2090, 1970}, {1970, 2090}} {
		c, s, cerr, serr := shake(t, at(machine(a).To(is(b)), years[0]), at(machine(b).In(noSecret), years[1]))
		if cerr != nil || serr != nil {
			t.Fatalf("clocks in %v: %v, %v", years, cerr, serr)
		}
		if to, err := Shown(c); err != nil || to != b.Public() || Joins(c) {
			t.Errorf("it talks to %v: %v", to, err)
		}
		if from, err := Shown(s); err != nil || from != a.Public() || Joins(s) {
			t.Errorf("it hears %v: %v", from, err)
		}
	}
	if _, _, cerr, serr := shake(t, machine(thief).To(is(b)), machine(b).In(noSecret)); cerr == nil || !errors.Is(serr, ErrUnauthenticated) {
		t.Errorf("a stranger is heard: %v, %v", cerr, serr)
	}
	if _, _, cerr, serr := shake(t, machine(a).To(is(b)), machine(thief).In(noSecret)); !errors.Is(cerr, ErrOther) || serr == nil {
		t.Errorf("a false machine is talked to: %v, %v", cerr, serr)
	}
	list[a.Public()] = false // evicted
	if _, _, cerr, serr := shake(t, machine(a).To(is(b)), machine(b).In(noSecret)); cerr == nil || !errors.Is(serr, ErrUnauthenticated) {
		t.Errorf("an evicted machine is heard: %v, %v", cerr, serr)
	}
}

// A question to be let in is heard from those who know the secret, and put to those who do.
func TestTheSecretOpensTheQuestion(t *testing.T) {
	var secrets [2]Secret
	var joins [2]*tls.Config
	for i := range secrets {
		var err error
		if secrets[i], err = NewSecret(rand.Reader); err == nil {
			joins[i], err = Join(secrets[i])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	member, err := NewMachine(newKey(t), func(Public) bool { return false })
	if err != nil {
		t.Fatal(err)
	}
	in := member.In(func() (Secret, bool) { return secrets[0], true })
	c, s, cerr, serr := shake(t, joins[0], in)
	if cerr != nil || serr != nil || !Joins(c) || !Joins(s) {
		t.Errorf("with the secret: %v, %v", cerr, serr)
	}
	if _, _, cerr, serr := shake(t, joins[1], in); !errors.Is(cerr, ErrSecret) || serr == nil {
		t.Errorf("with another secret: %v, %v", cerr, serr)
	}
	if _, _, cerr, serr := shake(t, joins[0], member.In(noSecret)); cerr == nil || !errors.Is(serr, errClosed) {
		t.Errorf("while nobody is let in: %v, %v", cerr, serr)
	}
	// The key of the secret opens nothing else.
	k := secrets[0].key()
	thief, err := NewMachine(k, func(Public) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	if _, _, cerr, serr := shake(t, thief.To(func(p Public) bool { return p == member.Key() }), in); cerr == nil || !errors.Is(serr, ErrUnauthenticated) {
		t.Errorf("the secret's key among machines: %v, %v", cerr, serr)
	}
}

// Whoever asks a false server has shown nothing but its greeting: no key, and nothing that follows
// from the secret.
func TestAFalseServerLearnsNothing(t *testing.T) {
	s, err := NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	join, err := Join(s)
	if err != nil {
		t.Fatal(err)
	}
	another, err := newKey(t).certificate()
	if err != nil {
		t.Fatal(err)
	}
	var seen bool
	server := config(another, joinProtocol, func(Public) error { seen = true; return nil })
	a, b := connected(t)
	go func() {
		_ = tls.Server(b, server).Handshake()
		_, _ = io.Copy(io.Discard, b)
	}()
	r := &recorded{Conn: a}
	if err := tls.Client(r, join).Handshake(); !errors.Is(err, ErrSecret) {
		t.Errorf("a false server is believed: %v", err)
	}
	_ = a.Close()
	if seen {
		t.Error("the server has seen a key")
	}
}

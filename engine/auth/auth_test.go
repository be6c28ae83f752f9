package auth

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/xdg-go/scram"
)

// The credential of RFC 7677's example, whose keys every implementation makes.
func TestCredentialsAreThoseOfTheRFC(t *testing.T) {
	const want = "salt=W22ZaJ0SNY7soEsUEjb6gQ==,stored_key=WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=," +
		"server_key=wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=,iterations=4096"
	s, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	salted, err := saltedPassword(ScramSHA256, "pencil", s, 4096)
	if err != nil {
		t.Fatal(err)
	}
	c, err := FromSalted(ScramSHA256, salted, s, 4096)
	if err != nil || c.text() != want {
		t.Errorf("%s %v, want %s", c.text(), err, want)
	}
	if back, err := parseCredential(want); err != nil || back.text() != want {
		t.Errorf("%v %v", back, err)
	}
	for _, bad := range []string{"", "salt=!", want[:60], strings.Replace(want, "4096", "1", 1)} {
		if _, err := parseCredential(bad); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
	for name, iterations := range map[string]int{"few": 4095, "many": 16385} {
		if _, err := FromSalted(ScramSHA256, salted, s, iterations); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%d iterations: %v", iterations, err)
		}
	}
	if _, err := FromSalted(ScramSHA512, salted, s, 4096); err == nil {
		t.Error("a password that another mechanism has salted is taken")
	}
}

func TestNamesAndPasswords(t *testing.T) {
	for name, ok := range map[string]bool{
		"sensor-7": true, "a": true, "Jörg, Lager=3": true, "a/b%2F+ c": true,
		"": false, " a": false, "a\n": false, "a\x00b": false, "..": false, "\xff": false, strings.Repeat("x", 201): false,
	} {
		if err := CheckName(name); (err == nil) != ok {
			t.Errorf("%q: %v", name, err)
		}
		if back, read := nameOf(key(name)); ok && (!read || back != name || strings.Contains(key(name), "/")) {
			t.Errorf("%q is kept as %q and read as %q", name, key(name), back)
		}
	}
	for password, ok := range map[string]bool{
		"correct horse": true, "Schlüssel": true, "": false, "short": false, strings.Repeat("x", 257): false,
		"no\u00a0break": false, "\u2168-chapter": false, "u\u0308mlaut12": false, "tab\tand more": false,
		"5 € za § 12": true, "zażółć gęślą": true, "секретный": true, "これはパスワードです": true, "Schl\xfcssel": false, "smile 🙂 12": false, "abc שלום 123": false,
	} {
		err := CheckPassword(password)
		if (err == nil) != ok {
			t.Errorf("%q: %v", password, err)
		}
		if err != nil && password != "" && strings.Contains(err.Error(), password) {
			t.Errorf("the error holds the password: %v", err)
		}
	}
}

// Earlier releases accepted printable ASCII and the Latin-1 letters.
func TestReleasedPasswordsStayValid(t *testing.T) {
	for r := ' '; r <= 'ÿ'; r++ {
		if err := CheckPassword("password" + string(r)); err != nil && (r <= '~' || r >= 'À') {
			t.Errorf("%U: %v", r, err)
		}
	}
}

// Old releases of librdkafka say their nonce twice, and Kafka takes it.
func TestNonceThatIsSaidTwice(t *testing.T) {
	u := New(new(Memory))
	if err := u.Create(t.Context(), "anna", "correct horse", NoRole, false); err != nil {
		t.Fatal(err)
	}
	for _, final := range []string{"c=biws,r=mine", "c=biws,r=", "c=eSws,r="} { // the last as if it had begun with y,,
		l, err := u.Begin(ScramSHA256, netip.Addr{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		response, _, err := l.Step([]byte("n,,n=anna,r=mine"))
		if err != nil {
			t.Fatal(err)
		}
		f := strings.Split(string(response), ",")
		ok := !strings.HasPrefix(final, "c=eSws")
		final += strings.TrimPrefix(f[0], "r=")
		if _, who, err := l.Step([]byte(final + ",p=" + proofOf(t, "correct horse", "n=anna,r=mine,"+string(response)+","+final, f[1]))); (who != nil) != ok {
			t.Errorf("%q: %v", final, err)
		}
	}
	l, _ := u.Begin(ScramSHA256, netip.Addr{}, 0)
	response, _, _ := l.Step([]byte("n,,n=anna,r=mine"))
	f := strings.Split(string(response), ",")
	if _, who, err := l.Step([]byte("c=biws,r=mine,p=" + proofOf(t, "correct horse", "n=anna,r=mine,"+string(response)+",c=biws,r=mine", f[1]))); who != nil || !IsRefusal(err) {
		t.Errorf("without the server's nonce: %v %v", who, err)
	}
}

// proofOf is the client's proof, as RFC 5802 computes it.
func proofOf(t *testing.T, password, fields, salt string) string {
	t.Helper()
	s, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(salt, "s="))
	if err != nil {
		t.Fatal(err)
	}
	salted, err := saltedPassword(ScramSHA256, password, s, IterationsMin)
	if err != nil {
		t.Fatal(err)
	}
	clientKey := mac(sha256.New, salted, "Client Key")
	stored := sha256.Sum256(clientKey)
	for i, b := range mac(sha256.New, stored[:], fields) {
		clientKey[i] ^= b
	}
	return base64.StdEncoding.EncodeToString(clientKey)
}

// attempt logs in as a client does, and returns what the client was told before it sent its proof.
func attempt(t *testing.T, u *Users, mechanism, name, password string) (reported string, who *Client, err error) {
	t.Helper()
	l, err := u.Begin(mechanism, netip.Addr{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if mechanism == Plain {
		_, who, err = l.Step([]byte("\x00" + name + "\x00" + password))
		return "", who, err
	}
	client, err := scram.HashGeneratorFcn(hashOf(mechanism)).NewClientUnprepped(name, password, "")
	if err != nil {
		t.Fatal(err)
	}
	c := client.NewConversation()
	first, _ := c.Step("")
	response, who, err := l.Step([]byte(first))
	if who != nil || err != nil {
		t.Fatalf("%s as %q: %v %v after one message", mechanism, name, who, err)
	}
	final, err := c.Step(string(response))
	if err != nil {
		t.Fatal(err)
	}
	reported = string(response)
	if response, who, err = l.Step([]byte(final)); err == nil {
		if _, cerr := c.Step(string(response)); cerr != nil || !c.Valid() {
			t.Errorf("%s: the client does not take the server's proof: %v", mechanism, cerr)
		}
	}
	return reported, who, err
}

func TestWhoLogsIn(t *testing.T) {
	ctx, u := context.Background(), New(new(Memory))
	for _, name := range []string{"anna", "a,b=c"} {
		if err := u.Create(ctx, name, "correct horse", NoRole, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := u.Create(ctx, "anna", "another one", NoRole, false); !errors.Is(err, ErrExists) {
		t.Errorf("made twice: %v", err)
	}
	for _, m := range Mechanisms {
		for _, c := range []struct {
			name, password string
			ok             bool
		}{{"anna", "correct horse", true}, {"a,b=c", "correct horse", true}, {"anna", "Correct horse", false}, {"bert", "correct horse", false}, {"anna", "", false}} {
			_, who, err := attempt(t, u, m, c.name, c.password)
			if (err == nil && who != nil && who.Name == c.name && u.Is(*who)) != c.ok || (who == nil) == c.ok {
				t.Errorf("%s as %s with %q: %v %v", m, c.name, c.password, who, err)
			}
			if err != nil && (!IsRefusal(err) || strings.Contains(err.Error(), "unknown user") != (c.name == "bert") || strings.Contains(err.Error(), "bert") || strings.Contains(err.Error(), "horse")) {
				t.Errorf("%s: the log would say %v", m, err)
			}
		}
	}
	_, old, err := attempt(t, u, ScramSHA512, "anna", "correct horse")
	if err != nil {
		t.Fatal(err)
	}
	if err := u.SetPassword(ctx, "anna", "another one"); err != nil || !u.Is(*old) {
		t.Errorf("%v; still a user: %v", err, u.Is(*old))
	}
	if _, who, _ := attempt(t, u, Plain, "anna", "correct horse"); who != nil {
		t.Error("the old password still counts")
	}
	if err := errors.Join(u.Delete(ctx, "anna"), u.Create(ctx, "anna", "another one", NoRole, false)); err != nil || u.Is(*old) {
		t.Errorf("%v; one who was made anew is the old one: %v", err, u.Is(*old))
	}
	if err := u.Create(ctx, "root", "correct horse", Admin, false); err != nil {
		t.Fatal(err)
	}
	_, root, err := attempt(t, u, ScramSHA256, "root", "correct horse")
	if err := errors.Join(err, u.SetPassword(ctx, "root", "another one")); err != nil || u.RoleOf(*root) != Admin {
		t.Errorf("%v; the role is %q after a new password", err, u.RoleOf(*root))
	}
	if err := u.Delete(ctx, "root"); err != nil || u.RoleOf(*root) != NoRole {
		t.Errorf("%v; one who is gone is %q", err, u.RoleOf(*root))
	}
	if err := u.Delete(ctx, "bert"); !errors.Is(err, ErrUnknown) {
		t.Errorf("delete nobody: %v", err)
	}
	var names []string
	for _, one := range u.All() {
		names = append(names, one.Name)
	}
	if !slices.Equal(names, []string{"a,b=c", "anna"}) {
		t.Errorf("users %q", names)
	}
}

// A name of nobody is answered like a user's: with a salt that stays the same, on every node.
func TestNobodyLooksLikeAUser(t *testing.T) {
	tree := new(Memory)
	u, other := New(tree), New(tree)
	if err := u.Create(context.Background(), "anna", "correct horse", NoRole, false); err != nil {
		t.Fatal(err)
	}
	saltOf := func(u *Users, name string) string {
		reported, _, _ := attempt(t, u, ScramSHA256, name, "whatever")
		_, s, _ := strings.Cut(reported, ",")
		return s
	}
	if a, b := saltOf(u, "bert"), saltOf(other, "bert"); a != b || a == saltOf(u, "carl") {
		t.Errorf("nobody is told %q and %q", a, b)
	}
	if a, b := saltOf(u, "anna"), saltOf(u, "bert"); len(a)-len(b) > 4 || len(b)-len(a) > 4 || !strings.HasSuffix(b, ",i=4096") {
		t.Errorf("a user is told %q, and nobody %q", a, b)
	}
}

// What is no login is refused at each step.
func TestForeignMessages(t *testing.T) {
	u := New(new(Memory))
	for _, m := range Mechanisms {
		for _, message := range []string{"", "x", "n,,", "n,,n=,r=", "\x00\x00", "\x00a", "b\x00a\x00c", "n,a=b,n=a,r=x", strings.Repeat("a", MessageMax+1)} {
			l, err := u.Begin(m, netip.Addr{}, 0)
			if err != nil {
				t.Fatal(err)
			}
			_, who, err := l.Step([]byte(message))
			if err == nil {
				_, who, err = l.Step([]byte(message))
			}
			if !IsRefusal(err) || who != nil {
				t.Errorf("%s %q: %v %v", m, message, who, err)
			}
		}
	}
	if _, err := u.Begin("GSSAPI", netip.Addr{}, 0); err == nil {
		t.Error("GSSAPI is begun")
	}
}

// A certificate belongs to one user until that user is deleted, or has others.
func TestCertificatesOfUsers(t *testing.T) {
	ctx, u := t.Context(), New(new(Memory))
	if err := u.Create(ctx, "anna", "correct horse", NoRole, false); err != nil {
		t.Fatal(err)
	}
	if _, err := u.Shows("anna", ""); err == nil {
		t.Error("one without a certificate is let in by none")
	}
	first, err := u.NewCertificates(ctx, "anna", false)
	again, err2 := u.NewCertificates(ctx, "anna", false)
	if first == "" || first != again || errors.Join(err, err2, u.SetPassword(ctx, "anna", "another one")) != nil {
		t.Fatalf("%q, then %q %v %v", first, again, err, err2)
	}
	who, err := u.Shows("anna", first)
	if err != nil || who.Name != "anna" || !u.Is(*who) {
		t.Fatalf("%v %v", who, err)
	}
	other, err := u.NewCertificates(ctx, "anna", true)
	if _, old := u.Shows("anna", first); err != nil || other == first || !IsRefusal(old) {
		t.Errorf("%v; the old certificate: %v", err, old)
	}
	if u.Is(*who) || u.RoleOf(*who) != NoRole || !u.Is(u.Called("anna")) {
		t.Error("a renewal must end the logins by the old certificate, and no others")
	}
	if who, err = u.Shows("anna", other); err != nil || !(Delegation{}).Of(*who).MayRenew(*who) {
		t.Fatalf("the new certificate cannot renew its own token: %v", err)
	}
	if err := errors.Join(u.Delete(ctx, "anna"), u.Create(ctx, "anna", "correct horse", Admin, false)); err != nil {
		t.Fatal(err)
	}
	if _, err := u.Shows("anna", other); !IsRefusal(err) || u.Is(*who) {
		t.Errorf("the next anna is taken for her: %v", err)
	}
	if _, err := u.NewCertificates(ctx, "bert", false); !errors.Is(err, ErrUnknown) {
		t.Errorf("for nobody: %v", err)
	}
	if v := External("anna"); !u.Is(v) || u.RoleOf(v) != NoRole {
		t.Error("whom another authority vouches for has a user's role")
	}
}

// Wrong passwords from one address are refused without a look after a while, and the user who is
// known there is not.
func TestGuessesAreNotComputed(t *testing.T) {
	u := New(new(Memory))
	if err := u.Create(t.Context(), "anna", "correct horse", NoRole, false); err != nil {
		t.Fatal(err)
	}
	guess := func(password string) error {
		l, err := u.Begin(Plain, netip.MustParseAddr("192.0.2.7"), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = l.Step([]byte("\x00anna\x00" + password))
		return err
	}
	wrong := func(received int) {
		t.Helper()
		for i := range failuresMax + 1 {
			if err := guess("wrong horse"); errors.Is(err, errRateLimited) != (i >= received) {
				t.Errorf("guess %d: %v", i, err)
			}
		}
	}
	wrong(failuresMax)
	if err := guess("correct horse"); !errors.Is(err, errRateLimited) {
		t.Errorf("a guesser is heard: %v", err)
	}
	u.limiter = loginLimiter{}
	if err := guess("correct horse"); err != nil {
		t.Fatal(err)
	}
	wrong(failuresMax / 2) // the same wrong password again and again
	if err := guess("correct horse"); err != nil {
		t.Errorf("anna is shut out by others at her address: %v", err)
	}
}

// An access token lets its owner in, and whoever shows a bad one is told so before the end.
func TestAccessTokens(t *testing.T) {
	u, ends := New(new(Memory)), time.Unix(1_800_000_000, 0)
	check := func(token string) (string, time.Time, error) {
		if token != "good" {
			return "", time.Time{}, errors.New("token is expired")
		}
		return "anna", ends, nil
	}
	for message, want := range map[string]string{
		"n,,\x01auth=Bearer good\x01\x01":                  "anna",
		"n,a=anna,\x01auth=bearer good\x01trace=1\x01\x01": "anna",
		"n,a=bert,\x01auth=Bearer good\x01\x01":            "impersonation is not supported",
		"n,,\x01auth=Bearer bad\x01\x01":                   "told",
		"n,,\x01\x01":                                      "malformed OAUTHBEARER message",
		"n,,\x01auth=Basic good\x01\x01":                   "malformed OAUTHBEARER message",
		"y,,\x01auth=Bearer good\x01\x01":                  "malformed OAUTHBEARER message",
		"n,,\x01auth=Bearer good\x01":                      "malformed OAUTHBEARER message",
		"":                                                 "malformed OAUTHBEARER message",
	} {
		l := u.BeginToken(check)
		response, who, err := l.Step([]byte(message))
		switch {
		case want == "anna":
			if err != nil || who == nil || who.Name != "anna" || !u.Is(*who) || !l.Ends.Equal(ends) || len(response) > 0 {
				t.Errorf("%q: %v %v", message, who, err)
			}
		case want == "told":
			_, again, aerr := l.Step([]byte{1})
			if string(response) != invalidToken || err != nil || who != nil || again != nil || !IsRefusal(aerr) || !strings.Contains(aerr.Error(), "is expired") {
				t.Errorf("%q: %s %v, then %v", message, response, err, aerr)
			}
		case !IsRefusal(err) || !strings.Contains(err.Error(), want):
			t.Errorf("%q: %v %v, want %s", message, who, err, want)
		}
	}
}

// Kafka's tools delete a user by deleting its credentials, which are all that they know of. Nothing
// else lets the user in then.
func TestWithoutPasswordThereIsNoUser(t *testing.T) {
	ctx, u := t.Context(), New(new(Memory))
	if err := u.Create(ctx, "anna", "correct horse", NoRole, false); err != nil {
		t.Fatal(err)
	}
	id, err := u.NewCertificates(ctx, "anna", false)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range Stored {
		if _, err := u.Shows("anna", id); err != nil {
			t.Errorf("before %s is deleted: %v", m, err)
		}
		if err := u.Alter(ctx, "anna", func(now User) (User, error) { return now.WithZooKeeper("correct horse").Without(m), nil }); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := u.Shows("anna", id); err == nil || u.Any() {
		t.Error("a user without any password is there")
	}
}

// A flood of logins takes one processor at most, by whatever mechanism: the others are for clients who
// are there.
func TestLoginsAreCheckedOneByOne(t *testing.T) {
	u, at, all := New(new(Memory)), sync.Mutex{}, sync.WaitGroup{}
	check := func(string) (string, time.Time, error) {
		if !at.TryLock() {
			t.Error("two tokens are checked at once")
			return "", time.Time{}, errUnknownUser
		}
		defer at.Unlock()
		for range 10 {
			runtime.Gosched()
		}
		return "anna", time.Time{}, nil
	}
	for range 8 {
		all.Go(func() {
			for range 100 {
				if _, _, err := u.BeginToken(check).Step([]byte("n,,\x01auth=Bearer x\x01\x01")); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

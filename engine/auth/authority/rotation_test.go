package authority

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"testing"
	"time"

	"cairn/engine/auth"
)

// twoCAs returns a cluster's first CA and its successor.
func twoCAs(t testing.TB) (old, next *Authority) {
	t.Helper()
	old, err := New("cairn 1234")
	if err != nil {
		t.Fatal(err)
	}
	if next, err = old.Successor(); err != nil {
		t.Fatal(err)
	}
	return old, next
}

func textOf(t testing.TB, a *Authority) []byte {
	t.Helper()
	text, err := a.Text()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestOverlapSurvivesStorage(t *testing.T) {
	old, next := twoCAs(t)
	text := textOf(t, old.WithNext(next))
	got, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	if got.Fingerprint() != old.Fingerprint() || !bytes.Equal(textOf(t, got.Next()), textOf(t, next)) {
		t.Error("the stored overlap differs from the original")
	}
	if want := append(old.Certificate(), next.Certificate()...); !bytes.Equal(got.Certificate(), want) {
		t.Errorf("clients are told to trust:\n%s", got.Certificate())
	}

	// Earlier releases read only these two block types, and must find the current CA.
	var released []byte
	var blocks [][]byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, pem.EncodeToMemory(block))
		if block.Type == "CERTIFICATE" || block.Type == "PRIVATE KEY" {
			released = append(released, pem.EncodeToMemory(block)...)
		}
	}
	if !bytes.Equal(released, textOf(t, old)) {
		t.Error("an earlier release would not read the current CA")
	}
	for i := range blocks {
		if _, err := Parse(bytes.Join(slices.Delete(slices.Clone(blocks), i, i+1), nil)); err == nil {
			t.Errorf("an overlap without block %d was accepted", i)
		}
	}
}

func FuzzParse(f *testing.F) {
	old, next := twoCAs(f)
	f.Add(textOf(f, old))
	f.Add(textOf(f, old.WithNext(next)))
	f.Fuzz(func(t *testing.T, text []byte) {
		a, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(textOf(t, a)); err != nil || !bytes.Equal(again.Certificate(), a.Certificate()) {
			t.Errorf("the CA changed in a round trip: %v", err)
		}
	})
}

func TestSuccessorsHaveDistinctNamesOfEqualLength(t *testing.T) {
	_, second := twoCAs(t)
	third, err := second.Successor()
	if err != nil {
		t.Fatal(err)
	}
	if a, b := second.certificate.Subject.CommonName, third.certificate.Subject.CommonName; a == b || len(a) != len(b) {
		t.Errorf("%q is followed by %q", a, b)
	}
}

// Each stage of a rotation accepts the right client certificates, and presents a certificate that
// the right clients can verify, whatever their clocks show.
func TestStagesOfARotation(t *testing.T) {
	old, next := twoCAs(t)
	overlap := old.WithNext(next)
	users := auth.New(new(auth.Memory))
	if err := users.Create(t.Context(), "anna", "correct horse", auth.Admin, false); err != nil {
		t.Fatal(err)
	}
	id, err := users.NewCertificates(t.Context(), "anna", false)
	if err != nil {
		t.Fatal(err)
	}
	connection := func(signer *Authority) tls.ConnectionState {
		text, err := signer.User("anna", id)
		if err != nil {
			t.Fatal(err)
		}
		return tls.ConnectionState{PeerCertificates: []*x509.Certificate{parsed(t, text).Leaf}}
	}
	var current *Authority
	users.ValidCA = func(fingerprint string) bool { return current.Includes(fingerprint) }
	// The operator has also put both CAs into a trust store, which must not keep either one valid.
	store := x509.NewCertPool()
	store.AppendCertsFromPEM(overlap.Certificate())
	mapping, _ := ParseMapping("DEFAULT")
	p := &Policy{
		Authority: func() *Authority { return current }, Users: users, Mapping: mapping,
		Trusted: func() *x509.CertPool { return store }, Now: time.Now, GoodClock: func() bool { return true },
	}
	issued := map[*Authority]tls.ConnectionState{old: connection(old), next: connection(overlap)}
	connected := map[*Authority]auth.Client{}

	for _, stage := range []struct {
		name    string
		ca      *Authority
		accepts []*Authority
		serves  *Authority
	}{
		{"before", old, []*Authority{old}, old},
		{"overlap", overlap, []*Authority{old, next}, old},
		{"canceled", overlap.WithNext(nil), []*Authority{old}, old},
		{"finished", overlap.Next(), []*Authority{next}, next},
	} {
		current = stage.ca
		for name, ca := range map[string]*Authority{"old": old, "new": next} {
			want := slices.Contains(stage.accepts, ca)
			who, err := p.Client(issued[ca])
			if err == nil {
				connected[ca] = *who
			}
			if want != (err == nil) || !want && !errors.Is(err, errRetiredCA) {
				t.Errorf("%s: a certificate from the %s CA: %v", stage.name, name, err)
			}
			if who, ok := connected[ca]; ok && (users.Is(who) != want || (users.RoleOf(who) == auth.Admin) != want) {
				t.Errorf("%s: an open connection with a certificate from the %s CA: want valid=%v", stage.name, name, want)
			}
			for _, year := range []int{1970, 2026, 2090} {
				if err := verifyNode(t, stage.ca, ca, year); (err == nil) != (ca == stage.serves) {
					t.Errorf("%s: a client in %d that trusts only the %s CA: %v", stage.name, year, name, err)
				}
			}
		}
	}
}

// verifyNode verifies the certificate of a node that uses the CA state, as a client would.
func verifyNode(t *testing.T, state, trusted *Authority, year int) error {
	s, err := state.Server(func() []string { return []string{"node-1"} })
	if err != nil {
		t.Fatal(err)
	}
	c, err := s.Certificate(&tls.ClientHelloInfo{})
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(c.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(trusted.certificate)
	_, err = leaf.Verify(x509.VerifyOptions{DNSName: "node-1", Roots: roots, CurrentTime: time.Date(year, 1, 2, 0, 0, 0, 0, time.UTC)})
	return err
}

// Java clients present a certificate only if the server names its issuer.
func TestBothCAsAreAnnouncedDuringAnOverlap(t *testing.T) {
	old, next := twoCAs(t)
	p := &Policy{Authority: func() *Authority { return old.WithNext(next) }}
	if got, want := p.acceptableCAs(), [][]byte{old.certificate.RawSubject, next.certificate.RawSubject}; !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("announced %q, want %q", got, want)
	}
}

func TestConnectionsShareAConfigurationUntilTheCAsChange(t *testing.T) {
	current, next := twoCAs(t)
	c := new(tls.Config)
	(&Policy{Authority: func() *Authority { return current }}).announceCAs(c)
	first, _ := c.GetConfigForClient(nil)
	if second, _ := c.GetConfigForClient(nil); second != first {
		t.Error("the second connection has its own configuration")
	}
	current = next
	if third, _ := c.GetConfigForClient(nil); !third.ClientCAs.Equal(namePool([][]byte{next.certificate.RawSubject})) {
		t.Error("the new CA is not announced")
	}
}

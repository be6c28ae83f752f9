package authority

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"testing"
	"time"
)

func TestAnUnreliableClockRefusesWhatHasCertainlyExpired(t *testing.T) {
	year := func(y int) time.Time { return time.Date(y, time.January, 1, 0, 0, 0, 0, time.UTC) }
	public, key, _ := ed25519.GenerateKey(rand.Reader)
	for _, c := range []struct {
		from, until int
		valid       bool
	}{{2020, 2025, false}, {2020, 2027, true}, {2030, 2031, true}} {
		template := &x509.Certificate{NotBefore: year(c.from), NotAfter: year(c.until)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
		if err != nil {
			t.Fatal(err)
		}
		leaf, _ := x509.ParseCertificate(der)
		trusted := x509.NewCertPool()
		trusted.AddCert(leaf)
		for _, shown := range []int{1970, 2090} {
			p := &Policy{
				Trusted: func() *x509.CertPool { return trusted }, GoodClock: func() bool { return false },
				Now: func() time.Time { return year(shown) }, Earliest: func() time.Time { return year(2026) },
			}
			if err := p.verifyExternal(leaf, nil); (err == nil) != c.valid {
				t.Errorf("a certificate from %d to %d, with a clock in %d: %v", c.from, c.until, shown, err)
			}
		}
	}
}

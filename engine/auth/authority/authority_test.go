package authority

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"net"
	"slices"
	"testing"
	"time"
)

// The subjects are base64 of DER, and the names are what Java 17 prints for them.
func TestSubjectsAsJavaWritesThem(t *testing.T) {
	for der, want := range map[string]string{
		"MGQxCzAJBgNVBAYTAkRFMQ8wDQYDVQQIDAZCYXllcm4xDDAKBgNVBAcMA0hvZjETMBEGA1UECgwKU2hvcCwgSW5jLjEKMAgGA1UECwwBYTEVMBMGA1UEAwwMeCAieSIgPHo+OyMx": `CN=x \"y\" \<z\>\;\#1,OU=a,O=Shop\, Inc.,L=Hof,ST=Bayern,C=DE`,
		"MCoxFDASBgkqhkiG9w0BCQEWBWFAYi5jMRIwEAYDVQQDDAl3aXRoIG1haWw=":                                                                             `CN=with mail,1.2.840.113549.1.9.1=#16056140622e63`,
		"MFIxCzAJBgNVBAUTAjE3MQowCAYDVQQDDAFzMQ4wDAYDVQQJDAVXZWcgMTESMBAGCgmSJomT8ixkAQEMAnUxMRMwEQYKCZImiZPyLGQBGRYDbGFu":                         `DC=lan,UID=u1,STREET=Weg 1,CN=s,2.5.4.5=#13023137`,
		"MBsxGTAXBgNVBAMMECBsZWFkIGFuZCB0cmFpbCA=":                                                                                                 `CN=\ lead and trail\ `,
		"MBUxEzARBgNVBAMMCiNoYXNoXGJhY2s=":                                                                                                         `CN=\#hash\\back`,
		"MCUxFjAUBgNVBAoMDUrDtnJnIMWBw7NkxboxCzAJBgNVBAMMAsO8":                                                                                     `CN=ü,O=Jörg Łódź`,
		"MCYxFDAIBgNVBAoMAXgwCAYDVQQLDAF5MQ4wDAYDVQQDDAVtdWx0aQ==":                                                                                 `CN=multi,O=x+OU=y`,
		"MB8xDDAKBgNVBAoMA2E9YjEPMA0GA1UEAwwGeC95ICB6":                                                                                             `CN=x/y  z,O=a\=b`,
		"MAA=": "",
		"MAE=": "",
	} {
		raw, err := base64.StdEncoding.DecodeString(der)
		if err != nil {
			t.Fatal(err)
		}
		if got := Subject(&x509.Certificate{RawSubject: raw}); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestMapping(t *testing.T) {
	const subject = "CN=Sensor-7,OU=Floor 2,O=Shop"
	for rules, want := range map[string]string{
		"":        subject,
		"DEFAULT": subject,
		"RULE:^CN=(.*?),OU=Floor (.*?),O=.*$/$1@$2/L":                 "sensor-7@2",
		"RULE:^CN=(.*?),.*$/$1/U , DEFAULT":                           "SENSOR-7",
		"RULE:^CN=(.*?),OU=Roof.*$/$1/, RULE:CN=([^,]*),.*/$1$4-$12/": "Sensor-7$4-Sensor-72",
		"RULE:^CN=Sensor$/x/":                                         "!",
		`RULE:^CN=(.*?),.*$/a\/$1\$1/,DEFAULT`:                        "a/Sensor-7$1",
		"RULE:CN=(.*)":                                                "error",
		"RULE:CN=(/x/":                                                "error",
		"RULE:a/b/c/d":                                                "error",
		"Default":                                                     "error",
	} {
		m, err := ParseMapping(rules)
		if err != nil || want == "error" {
			if err == nil || want != "error" {
				t.Errorf("%s: %v", rules, err)
			}
			continue
		}
		if got, ok := m.Name(subject); got != want && (ok || want != "!") {
			t.Errorf("%s: %q, want %q", rules, got, want)
		}
	}
}

// parsed is the certificate of a text that has a key first.
func parsed(t *testing.T, text []byte) tls.Certificate {
	t.Helper()
	key, _ := pem.Decode(text)
	c, err := tls.X509KeyPair(text, pem.EncodeToMemory(key))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestUsersCertificates(t *testing.T) {
	a, err := New("cairn CA 1234")
	if err != nil {
		t.Fatal(err)
	}
	text, err := a.Text()
	if err != nil {
		t.Fatal(err)
	}
	same, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	other, err := New("cairn CA 1234")
	if err != nil {
		t.Fatal(err)
	}
	text, err = a.User("sensor-7", "4711")
	if err != nil {
		t.Fatal(err)
	}
	leaf := parsed(t, text).Leaf
	if name, id, ok := same.Signed(leaf); name != "sensor-7" || id != "4711" || !ok || Subject(leaf) != "CN=sensor-7" {
		t.Errorf("%q %q %v %s", name, id, ok, Subject(leaf))
	}
	if _, _, ok := other.Signed(leaf); ok {
		t.Error("an authority of the same name takes it for its own")
	}
	if _, _, ok := a.Signed(a.certificate); ok {
		t.Error("the authority is a user")
	}
	for _, bad := range []string{"", "x", string(a.Certificate()), string(text)} {
		if _, err := Parse([]byte(bad)); err == nil {
			t.Errorf("%.20q is taken for an authority", bad)
		}
	}
}

// A client that trusts the authority and checks names reaches the node by whatever it is called, and
// whatever the clocks show.
func TestServersAreKnownByEveryName(t *testing.T) {
	a, err := New("cairn CA")
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"192.0.2.7", "2001:db8::7", "node-1"}
	s, err := a.Server(func() []string { return names })
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(a.Certificate())
	check := func(c *tls.Certificate, name string) error {
		leaf, err := x509.ParseCertificate(c.Certificate[0])
		if err != nil {
			return err
		}
		for _, year := range []int{1970, 2026, 2090} {
			_, err := leaf.Verify(x509.VerifyOptions{DNSName: name, Roots: pool, CurrentTime: time.Date(year, 1, 2, 0, 0, 0, 0, time.UTC)})
			if err != nil {
				return err
			}
		}
		return nil
	}
	c, err := s.Certificate(&tls.ClientHelloInfo{ServerName: "Till.shop.example", Conn: here{}})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"192.0.2.7", "2001:db8::7", "node-1", "till.shop.example", "192.0.2.99"} {
		if err := check(c, name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if check(c, "192.0.2.8") == nil {
		t.Error("it is an address that it does not have")
	}
	if again, _ := s.Certificate(&tls.ClientHelloInfo{ServerName: "till.shop.example", Conn: here{}}); again != c {
		t.Error("the same names need another certificate")
	}
	names = []string{"192.0.2.8"}
	if c, err = s.Certificate(&tls.ClientHelloInfo{}); err != nil || check(c, "192.0.2.8") != nil || check(c, "192.0.2.7") == nil {
		t.Error("a new address is not in the next certificate", err)
	}
	if _, ok := c.PrivateKey.(*ecdsa.PrivateKey); !ok {
		t.Errorf("%T", c.PrivateKey)
	}
}

// here is the end of a connection that came in at an address which no list names.
type here struct{ net.Conn }

func (here) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 99), Port: 9093} }

type viaLoopback struct{ net.Conn }

func (viaLoopback) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func TestAFurtherAddressChangesOnlyTheCertificateOfALocalProxy(t *testing.T) {
	a, _ := New("cairn")
	for _, c := range []struct {
		hello   tls.ClientHelloInfo
		changes bool
	}{
		{tls.ClientHelloInfo{Conn: here{}}, false},
		{tls.ClientHelloInfo{Conn: here{}, SupportedProtos: []string{"h2"}}, false},
		{tls.ClientHelloInfo{Conn: viaLoopback{}, SupportedProtos: []string{"h2"}}, false},
		{tls.ClientHelloInfo{Conn: viaLoopback{}}, true},
	} {
		s, _ := a.Server(func() []string { return []string{"node-1"} })
		before := s.namesFor(&c.hello)
		s.OwnAddresses = func() []string { return []string{"203.0.113.1", "2001:db8::1"} }
		if after := s.namesFor(&c.hello); slices.Equal(before, after) == c.changes {
			t.Errorf("at %v with %v: the names were %v, and are %v", c.hello.Conn.LocalAddr(), c.hello.SupportedProtos, before, after)
		}
	}
}

func TestABrowserKeepsItsCertificate(t *testing.T) {
	a, _ := New("cairn")
	other, _ := New("cairn")
	issue := func(ca *Authority, requested, address string) string {
		s, _ := ca.Server(func() []string { return []string{address} })
		c, err := s.Certificate(&tls.ClientHelloInfo{ServerName: requested, Conn: here{}, SupportedProtos: []string{"h2", "http/1.1"}})
		if err != nil {
			t.Fatal(err)
		}
		return string(c.Certificate[0])
	}
	if issue(a, "press.local", "192.0.2.1") != issue(a, "press.local", "192.0.2.2") || issue(a, "", "2001:db8::1") != issue(a, "", "2001:db8::2") {
		t.Error("a restart with another address changes the certificate")
	}
	first, _ := a.Server(nil)
	if second, _ := other.Server(nil); first.key.Equal(second.key) {
		t.Error("a new CA keeps the old key")
	}
}

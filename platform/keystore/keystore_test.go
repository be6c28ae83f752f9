package keystore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestStoresOfOtherTools(t *testing.T) {
	for file, s := range map[string]Source{
		"node.jks":        {Password: "changeit", KeyPassword: "schlüssel"},
		"new.p12":         {Password: "changeit"},
		"old.p12":         {Password: "changeit", Type: "jks"}, // as Java's keystore.type.compat
		"openssl.p12":     {Password: "changeit", Type: "PKCS12"},
		"open.p12":        {},
		"plain.pem":       {Type: "pem"},
		"modern.pem":      {Password: "changeit"},
		"tdes.pem":        {KeyPassword: "changeit"},
		"traditional.pem": {},
		"node.jceks":      {Password: "changeit", Type: "JCEKS"},
		"ber.p12":         {Password: "changeit"},
		"pbmac1.p12":      {Password: "changeit"},
		"nomac.p12":       {Password: "changeit"},
		"rc4.p12":         {Password: "changeit ", Type: "PKCS12 "}, // Kafka trims its settings
		"pbes1.pem":       {KeyPassword: "changeit"},
	} {
		s.Path = "testdata/" + file
		certs, err := s.Certificates()
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		if len(certs) != 1 || len(certs[0].Certificate) != 2 || certs[0].Leaf.Subject.CommonName != "node-1" {
			t.Errorf("%s: %d keys, a chain of %d from %q", file, len(certs), len(certs[0].Certificate), certs[0].Leaf.Subject)
		}
		if ca, err := x509.ParseCertificate(certs[0].Certificate[1]); err != nil || certs[0].Leaf.CheckSignatureFrom(ca) != nil {
			t.Errorf("%s: the second of the chain did not sign the first: %v", file, err)
		}
	}
}

func TestTrustStores(t *testing.T) {
	// As in Java, the certificate of a key is trusted too, but the rest of its chain is not.
	for file, want := range map[string]string{
		"node.jks": "authority node-1", "new.p12": "authority node-1", "old.p12": "authority node-1", "openssl.p12": "node-1",
		"trust-new.p12": "authority", "trust-old.p12": "authority", "trust-openssl.p12": "authority", "pbmac1.p12": "node-1",
		"ca.pem": "authority", "ca.der": "authority", "trusted.pem": "authority", "negative.pem": "negative",
	} {
		for _, password := range []string{"changeit", "", "wrong", " "} {
			certs, err := Source{Path: "testdata/" + file, Password: password}.Trusted()
			var names []string
			for _, c := range certs {
				names = append(names, c.Subject.CommonName)
			}
			slices.Sort(names)
			jks, p12 := strings.HasSuffix(file, ".jks"), strings.HasSuffix(file, ".p12")
			ok := password == "changeit" || !jks && !p12 || password == "" && jks
			if ok != (err == nil) || ok && strings.Join(names, " ") != want {
				t.Errorf("%s with password %q: %v, %v", file, password, names, err)
			}
		}
	}
}

func TestWhatIsRefused(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	ca, err := os.ReadFile("testdata/ca.pem")
	if err != nil {
		t.Fatal(err)
	}
	for want, s := range map[string]Source{
		"no such file":                                {Path: dir + "/none"},
		"not a regular file":                          {Path: dir},
		"the password is wrong":                       {Path: "testdata/new.p12", Password: "secretword"},
		"the password is wrong, or":                   {Path: "testdata/node.jks", Password: "secretword"},
		"the key's password is wrong":                 {Path: "testdata/node.jks", Password: "changeit", KeyPassword: "secretword"},
		"or the file is corrupt":                      {Path: "testdata/modern.pem", Password: "secretword"},
		"no password is configured":                   {Path: "testdata/modern.pem"},
		"openssl pkcs8 -topk8":                        {Path: "testdata/dek.pem", Password: "changeit"},
		"contains only a private key":                 {PEM: keyOf(t, "testdata/plain.pem")},
		"has no matching END line":                    {PEM: string(ca[:100])},
		"EC key on an unsupported curve":              {Path: "testdata/brainpool.pem"},
		`entry "aes" is a secret key`:                 {Path: "testdata/secret.jceks", Password: "changeit"},
		"the key is encrypted, but no password":       {Path: "testdata/new.p12"},
		"decode it with base64 -d":                    {Path: write("base64", base64.StdEncoding.EncodeToString(ca))},
		"copy the original file again":                {Path: write("text", strings.ToValidUTF8(fixture(t, "new.p12"), "\ufffd"))},
		"no private key":                              {Path: "testdata/ca.pem"},
		`type "BCFKS" is not supported`:               {Path: "testdata/new.p12", Type: "BCFKS"},
		"is neither JKS nor PKCS12":                   {Path: "testdata/ca.pem", Type: "JKS"},
		"is not in PEM format":                        {Path: "testdata/new.p12", Type: "PEM"},
		"no PEM certificate found":                    {Path: write("empty", "")},
		"is larger than":                              {Path: write("big", strings.Repeat(" ", fileBytesMax+1))},
		"password of testdata/new.p12":                {Path: "testdata/new.p12", PasswordPath: dir + "/none"},
		"no certificate matches":                      {PEM: string(ca) + keyOf(t, "testdata/plain.pem")},
		"the inline PEM in the configuration: no PEM": {PEM: "nothing"},
	} {
		_, err := s.Certificates()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secretword") {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func keyOf(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	key, _, _ := strings.Cut(string(b), "-----BEGIN CERT")
	return key
}

// What wants the password hashed for ever is refused before the first hash.
func TestWorkIsBounded(t *testing.T) {
	type derivation struct {
		Salt       []byte
		Iterations int
	}
	marshal := func(v any) []byte {
		b, err := asn1.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	algorithm := func(oid asn1.ObjectIdentifier, parameters any) pkix.AlgorithmIdentifier {
		return pkix.AlgorithmIdentifier{Algorithm: oid, Parameters: asn1.RawValue{FullBytes: marshal(parameters)}}
	}
	aes := asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 1, 2}
	for _, n := range []int{-1, 0, iterationsMax + 1, 1 << 30} {
		d := derivation{Salt: []byte("salt"), Iterations: n}
		for _, a := range []pkix.AlgorithmIdentifier{
			algorithm(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 1, 3}, d),
			algorithm(oidPBES2, []pkix.AlgorithmIdentifier{algorithm(oidPBKDF2, d), algorithm(aes, make([]byte, 16))}),
		} {
			work := iterationsMax
			if _, err := decrypt(a, make([]byte, 16), "changeit", &work); err == nil || !strings.Contains(err.Error(), "is out of range") {
				t.Errorf("%d iterations: %v", n, err)
			}
		}
		p := pkcs12{with: secrets{store: "changeit"}, work: iterationsMax}
		m := macData{Iterations: n}
		m.Mac.Algorithm.Algorithm, m.Mac.Digest = asn1.ObjectIdentifier{1, 3, 14, 3, 2, 26}, []byte("x")
		if err := p.check(m, nil); err == nil || !strings.Contains(err.Error(), "is out of range") {
			t.Errorf("%d iterations for the checksum: %v", n, err)
		}
	}
}

func TestFilesThatChange(t *testing.T) {
	dir := t.TempDir()
	key, trust, password := filepath.Join(dir, "key"), filepath.Join(dir, "trust"), filepath.Join(dir, "password")
	copyTo := func(to, from string) {
		b, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(to, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	copyTo(key, "testdata/new.p12")
	copyTo(trust, "testdata/trust-new.p12")
	if err := os.WriteFile(password, []byte("changeit\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := Open(Source{Path: key, PasswordPath: password}, Source{Path: trust, Password: "changeit"})
	if err != nil {
		t.Fatal(err)
	}
	first := k.Certificates()
	if changed, err := k.Refresh(); changed || err != nil {
		t.Errorf("nothing is new: %v %v", changed, err)
	}
	if err := os.WriteFile(key, []byte("half a fi"), 0o600); err != nil {
		t.Fatal(err)
	}
	if changed, err := k.Refresh(); changed || err == nil || !strings.Contains(err.Error(), key) || &k.Certificates()[0] != &first[0] {
		t.Errorf("a broken file: %v %v", changed, err)
	}
	if _, err := k.Refresh(); err != nil {
		t.Errorf("said twice: %v", err)
	}
	server := k.Server(&tls.Config{MinVersion: tls.VersionTLS12, ClientAuth: tls.RequireAndVerifyClientCert})
	copyTo(key, "testdata/plain.pem")
	if changed, err := k.Refresh(); !changed || err != nil || &k.Certificates()[0] == &first[0] {
		t.Errorf("a new file: %v %v", changed, err)
	}
	copyTo(key, "testdata/old.p12")
	ctx, cancel := context.WithCancel(t.Context())
	k.Follow(ctx, time.Millisecond, func(changed bool, err error) {
		if cancel(); !changed || err != nil {
			t.Errorf("followed: %v %v", changed, err)
		}
	})
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	if _, err := k.Refresh(); err == nil || len(k.Certificates()) != 1 {
		t.Errorf("a file that is gone: %v", err)
	}
	for _, known := range []bool{true, false} {
		near, far := net.Pipe()
		client := &tls.Config{RootCAs: k.Pool(), InsecureSkipVerify: true} // the certificate has no host name
		if known {
			client.Certificates = k.Certificates()
		}
		reported := make(chan error, 1)
		go func() {
			c := tls.Client(near, client)
			_, err := c.Read(make([]byte, 1))
			reported <- err
		}()
		s := tls.Server(far, server)
		err := s.Handshake()
		if known {
			_, _ = s.Write([]byte("x"))
		}
		_ = far.Close()
		if cerr := <-reported; (err == nil) != known || (cerr == nil) != known {
			t.Errorf("client with a certificate %v: %v, %v", known, err, cerr)
		}
	}
}

func TestJavasOwnAuthorities(t *testing.T) {
	s := Source{Path: "/etc/ssl/certs/java/cacerts"}
	if _, err := os.Stat(s.Path); err != nil {
		t.Skip("no Java here")
	}
	for _, s.Password = range []string{"", "changeit"} {
		if certs, err := s.Trusted(); err != nil || len(certs) < 50 {
			t.Errorf("%d, %v", len(certs), err)
		}
	}
}

// Whatever a file holds, it is read or refused.
func FuzzStores(f *testing.F) {
	files, _ := filepath.Glob("testdata/*.*")
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, with := range []secrets{{}, {store: "changeit", key: "changeit", keys: true}} {
			read, err := readerFor(Source{Path: "x"}, b)
			if err != nil {
				return
			}
			with.iterations = 500_000 // the fuzzer would mistake iterationsMax for a hang
			c, err := read(b, with)
			for _, k := range c.keys {
				if err == nil && (len(k.Certificate) == 0 || k.Leaf == nil || k.PrivateKey == nil) {
					t.Error("half a key")
				}
			}
		}
	})
}

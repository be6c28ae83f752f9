package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// names are whom certificates are for.
var names = map[string]pkix.Name{
	"server": {CommonName: "localhost"}, "alice": {CommonName: "alice", Organization: []string{"Works"}},
	"bob": {CommonName: "bob", Organization: []string{"Works, Ltd."}}, "root": {CommonName: "root"},
}

// writeKeys makes an authority, and for each name a PEM file with the key and the certificate.
func writeKeys(folder string) error {
	authority := pkix.Name{CommonName: "authority"}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	ca := form(authority)
	ca.IsCA, ca.BasicConstraintsValid, ca.KeyUsage = true, true, x509.KeyUsageCertSign
	if err := write(filepath.Join(folder, "authority.pem"), ca, ca, key, key, false); err != nil {
		return err
	}
	for name, subject := range names {
		own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err == nil {
			err = write(filepath.Join(folder, name+".pem"), form(subject), ca, own, key, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func form(subject pkix.Name) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: subject, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
}

func write(file string, form, issuer *x509.Certificate, key, signer *ecdsa.PrivateKey, withKey bool) error {
	der, err := x509.CreateCertificate(rand.Reader, form, issuer, key.Public(), signer)
	if err != nil {
		return err
	}
	var text []byte
	if withKey {
		secret, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return err
		}
		text = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})
	}
	return os.WriteFile(file, append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...), 0o600)
}

func readKeys(folder string) (map[string]tls.Certificate, error) {
	all := map[string]tls.Certificate{}
	for name := range names {
		file := filepath.Join(folder, name+".pem")
		c, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			return nil, err
		}
		all[name] = c
	}
	return all, nil
}

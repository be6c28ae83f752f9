package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"time"
)

// issuer is an authority of an operator's own.
type issuer struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func newIssuer(name string) (*issuer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	form := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(48 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, form, form, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	return &issuer{certificate, key}, err
}

// trust is what a node is given to trust it.
func (i *issuer) trust() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.certificate.Raw})
}

// client signs a certificate that began a day ago, with its key.
func (i *issuer) client(name string, ends time.Time) (text []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	form := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: ends,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, form, i.certificate, key.Public(), i.key)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	return append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...), err
}

// The files in a folder of keys. Nobody may get in with the latter two.
const (
	trustFile   = "trust.pem"
	goodFile    = "good.pem"
	endedFile   = "ended.pem"
	foreignFile = "foreign.pem"
)

// writeKeys makes the folder: a node that trusts what is in trustFile knows the client of goodFile.
func writeKeys(dir string) error {
	known, err := newIssuer("works")
	if err != nil {
		return err
	}
	foreign, err := newIssuer("works")
	if err != nil {
		return err
	}
	good, err1 := known.client("good", time.Now().Add(time.Hour))
	ended, err2 := known.client("ended", time.Now().Add(-time.Hour))
	other, err3 := foreign.client("good", time.Now().Add(time.Hour))
	if err := errors.Join(err1, err2, err3, os.MkdirAll(dir, 0o755)); err != nil {
		return err
	}
	for name, text := range map[string][]byte{trustFile: known.trust(), goodFile: good, endedFile: ended, foreignFile: other} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// shower is somebody who connects with a certificate, or without.
type shower struct {
	name string
	tls  *tls.Config
}

// showers are those who must not get in, from a folder of keys. The server's own certificate is of no
// interest to them.
func showers(dir string) ([]shower, error) {
	list := []shower{{"no certificate", &tls.Config{}}}
	for _, one := range []struct{ name, file string }{{"a certificate that has ended", endedFile}, {"a certificate of another authority", foreignFile}} {
		c, err := keyOf(dir, one.file)
		if err != nil {
			return nil, err
		}
		list = append(list, shower{one.name, &tls.Config{Certificates: []tls.Certificate{c}}})
	}
	good, err := keyOf(dir, goodFile)
	if err != nil {
		return nil, err
	}
	list = append(list, shower{"TLS 1.1", &tls.Config{Certificates: []tls.Certificate{good}, MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}}) //nolint:gosec // on purpose
	for _, one := range list {
		one.tls.InsecureSkipVerify = true
	}
	return list, nil
}

func keyOf(dir, file string) (tls.Certificate, error) {
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return tls.Certificate{}, err
	}
	return pair(text)
}

// Package webserver has what the appliance's own HTTP servers share, which run without a node: a
// listener with limits, and a self-signed certificate. Each server's goroutines end when it is closed.
package webserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"net"
	"net/http"
	"time"

	"cairn/platform/descriptors"
	"cairn/platform/listen"
)

const (
	connectionsMax = 64
	headerBytesMax = 16 << 10
)

// Listen is like net.Listen.
type Listen = func(network, address string) (net.Listener, error)

// Start runs a server on its Addr, with TLS if it has a TLSConfig. The log calls a connection what.
func Start(server *http.Server, what string, open Listen, log *slog.Logger) (err error) {
	var listener net.Listener
	listener, err = listen.NewQueue(listen.Config{
		What: what, Address: server.Addr, Listen: open, Log: log,
		Priority: descriptors.Operator, Slots: &listen.Slots{Max: connectionsMax, UnauthenticatedMax: connectionsMax},
	})
	if err != nil {
		return err
	}
	if server.TLSConfig != nil {
		// With a copy, because Serve would add HTTP/2 to the configuration.
		listener = tls.NewListener(listener, server.TLSConfig.Clone())
	}
	server.MaxHeaderBytes = headerBytesMax
	// Every browser aborts its first handshake, and the log is the machine's screen.
	server.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	go func() { _ = server.Serve(listener) }() // it ends only when the server is closed
	return nil
}

// NewCertificate returns a certificate and its key as PEM. The subject may depend on the public key, in
// PKIX form. It uses P-256, because browsers do not accept Ed25519. It is valid at any time, because the
// machine's clock may be wrong.
func NewCertificate(subject func(publicKey []byte) pkix.Name, hosts ...string) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: subject(public), DNSNames: hosts,
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), err
}

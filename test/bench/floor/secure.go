package main

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"time"

	"cairn/test/bench/frames"
)

// newSecureSender serves fetch requests as newSender does, through TLS: bytes that are encrypted must
// be read first.
func newSecureSender(path, topic string, batch, chunk int) (func(*net.TCPConn) error, error) {
	f, err := openLog(path, batch, chunk)
	if err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	form := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, form, form, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	template := frames.Fetch(topic, 0, chunk)
	before, after := frames.FetchResponse(topic, chunk)
	return func(raw *net.TCPConn) error {
		c := tls.Server(raw, cfg)
		in := bufio.NewReader(c)
		request := make([]byte, len(template.Bytes))
		response := append(append(append([]byte(nil), before...), make([]byte, chunk)...), after...)
		for {
			if err := readFull(in, request); err != nil {
				return err
			}
			frames.SetCorrelation(response, frames.Correlation(request))
			if _, err := f.ReadAt(response[len(before):len(before)+chunk], template.OffsetOf(request)*int64(batch)); err != nil {
				return err
			}
			if _, err := c.Write(response); err != nil {
				return err
			}
		}
	}, nil
}

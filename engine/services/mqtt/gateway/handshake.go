package gateway

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
)

// handshakeCause explains a failed TLS handshake, as the end of a sentence. own means that the node
// has the setting mqtt-certificate. crypto/tls has no types for these errors, so a test provokes them.
func handshakeCause(err error, own bool) string {
	mentions := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(err.Error(), text) })
	}
	trust := "`cairn cluster ca`"
	if own {
		trust = "the CA of mqtt-certificate, and that this file has the whole chain"
	}
	noCipher := mentions("no cipher suite supported", "certificate's signature algorithms", "certificate's signature schemes")
	switch {
	case mentions("unsupported versions", "protocol version not supported", "unsupported SSLv2"):
		return ", because its TLS version is too old: the server requires TLS 1.2 or 1.3"
	case noCipher && !own:
		return ", because it has no cipher suite for the server's ECDSA certificate; for a device that supports only RSA, set mqtt-certificate to an RSA certificate"
	case noCipher:
		return ", because it has no cipher suite for mqtt-certificate: it needs another type of key, or offers only pre-shared keys, DHE, CCM, AES-256-CBC with SHA-2, 3DES or RC4, which are not supported"
	case mentions("no key exchanges supported", "no supported elliptic curves", "no ECDHE curve"):
		return ", because it has no elliptic curve in common with the server"
	case mentions("remote error: tls: unknown certificate authority"):
		return ", because it does not know the server's CA: check that it trusts " + trust
	case mentions("remote error: tls: expired certificate"):
		return ", because it takes the server's certificate for expired: check its clock and the certificate's dates"
	case mentions("remote error: tls: unsupported certificate"):
		return ", because it does not support the server's certificate: check which key types and sizes it accepts"
	case mentions("remote error: tls: bad certificate", "remote error: tls: unknown certificate", "bad record MAC"):
		// In TLS 1.3, OpenSSL sends such an alert unencrypted, which looks like a corrupt record.
		return ", because it rejected the server's certificate: check the host name that it uses, its clock, and that it trusts " + trust
	case mentions("client certificate", "client sent certificate"):
		return ", because its own certificate or key is invalid"
	case mentions("remote error"):
		return ", because it sent an alert, which the log has"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return ", because it did not finish within 10 seconds: the device or its link may be too slow"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return ", because it closed the connection without a reason, as many devices do if they lack memory or reject the certificate: check that it trusts " + trust
	}
	return "; the log has the reason"
}

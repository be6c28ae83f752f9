package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

// ALPN protocol names, which identify the purpose of a connection.
const (
	linkProtocol = "cairn-link" // each end presents its machine key
	joinProtocol = "cairn-join" // both ends present the key derived from the join secret
)

// Handshake errors. The peer is not told the reason.
var (
	ErrUnauthenticated = errors.New("the peer's key is not in the cluster's list of machine keys")
	ErrOther           = errors.New("a different machine is at this address: it presented an unexpected key")
	ErrSecret          = errors.New("the peer has a different join secret: `cairn cluster secret` prints the cluster's secret")
	errClosed          = errors.New("join request refused: the cluster has no join secret at present")
	errNoKey           = errors.New("the peer presented no machine key")
)

// certificate returns a self-signed certificate that only conveys the key. Its name and validity
// period are never checked.
func (k Key) certificate() (tls.Certificate, error) {
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, k.private.Public(), k.private)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("create the machine's certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: k.private}, nil
}

// peerKey returns the public key with which the peer authenticated.
func peerKey(s tls.ConnectionState) (p Public, err error) {
	if len(s.PeerCertificates) == 0 {
		return p, errNoKey
	}
	key, ok := s.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	if !ok {
		return p, errNoKey
	}
	copy(p[:], key)
	return p, nil
}

// Shown returns the public key with which the peer of a connection authenticated.
func Shown(c *tls.Conn) (Public, error) { return peerKey(c.ConnectionState()) }

// config returns a mutual TLS configuration that presents the given certificate and passes the
// peer's key to the verify callback. Certificate names and validity periods are ignored. Session
// resumption is disabled, so both ends prove their keys on every connection.
func config(own tls.Certificate, protocol string, verify func(Public) error) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, NextProtos: []string{protocol}, SessionTicketsDisabled: true,
		DynamicRecordSizingDisabled: true,                                               // small records help only browsers
		ClientAuth:                  tls.RequireAnyClientCert, InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the key itself
		VerifyConnection: func(s tls.ConnectionState) error {
			if s.NegotiatedProtocol != protocol {
				return errNoKey // the peer uses TLS for another protocol
			}
			p, err := peerKey(s)
			if err != nil {
				return err
			}
			return verify(p)
		},
	}
}

// Machine provides this machine's TLS configurations for connections between nodes.
type Machine struct {
	key     Public
	own     tls.Certificate
	belongs func(Public) bool
}

// NewMachine returns a Machine that authenticates with k. The callback reports whether a peer's key
// belongs to the cluster.
func NewMachine(k Key, belongs func(Public) bool) (*Machine, error) {
	own, err := k.certificate()
	return &Machine{k.Public(), own, belongs}, err
}

// Key is the machine's public key.
func (m *Machine) Key() Public { return m.key }

// To returns the client configuration for connecting to a known machine. The callback reports
// whether the server's key is the expected key. Any other server is rejected before this machine
// sends its certificate.
func (m *Machine) To(is func(Public) bool) *tls.Config {
	return config(m.own, linkProtocol, func(p Public) error {
		if !is(p) {
			return fmt.Errorf("%w: %v", ErrOther, p)
		}
		return nil
	})
}

// In returns the TLS server configuration for incoming connections. It accepts machines whose key
// belongs to the cluster. It also accepts machines that want to join and know the join secret,
// provided that the callback returns such a secret.
func (m *Machine) In(secret func() (Secret, bool)) *tls.Config {
	link := config(m.own, linkProtocol, func(p Public) error {
		if !m.belongs(p) {
			return fmt.Errorf("%w: %v", ErrUnauthenticated, p)
		}
		return nil
	})
	return &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if !RequestsJoin(hello) {
			return link, nil
		}
		s, ok := secret()
		if !ok {
			return nil, errClosed
		}
		return Join(s)
	}}
}

// Join returns the configuration for both ends of a join connection. Each end proves that it knows
// the join secret, the server first.
func Join(s Secret) (*tls.Config, error) {
	k := s.key()
	own, err := k.certificate()
	if err != nil {
		return nil, err
	}
	return config(own, joinProtocol, func(p Public) error {
		if p != k.Public() {
			return ErrSecret
		}
		return nil
	}), nil
}

// RequestsJoin reports whether a client is opening a join connection.
func RequestsJoin(hello *tls.ClientHelloInfo) bool {
	return slices.Contains(hello.SupportedProtos, joinProtocol)
}

// Joins reports whether c is a join connection.
func Joins(c *tls.Conn) bool { return c.ConnectionState().NegotiatedProtocol == joinProtocol }

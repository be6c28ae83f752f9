package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// Server issues the certificates that one node presents to clients. It is safe for concurrent use.
type Server struct {
	// OwnAddresses, if not nil, returns the machine's current IP addresses. Set it before the first
	// handshake.
	OwnAddresses func() []string

	authority *Authority
	key       *ecdsa.PrivateKey
	names     func() []string

	mu   sync.Mutex // protects made; no other lock is taken while it is held
	made map[string]*tls.Certificate
}

// Server returns the issuer of a node's certificates. The names function must return the node's
// host names and advertised addresses, the most commonly used first.
//
// A browser's exception holds for one certificate, so the same CA and names always give the same one.
// The private key is derived from the CA's, which every node has anyway.
func (a *Authority) Server(names func() []string) (*Server, error) {
	secret, err := a.key.Bytes()
	if err != nil {
		return nil, err
	}
	for { // one value in 2^32 exceeds the order of the curve
		if secret, err = hkdf.Key(sha256.New, secret, nil, "cairn server key", 32); err != nil {
			return nil, err
		}
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), secret); err == nil {
			return &Server{authority: a, key: key, names: names}, nil
		}
	}
}

const (
	namesMax = 64 // names per certificate; more would enlarge every handshake
	madeMax  = 64 // cached certificates
)

// Certificate returns the server certificate for a handshake. The certificate lists the node's
// names, the local address of the connection, and the name that the client requested by
// SNI. Including any requested name is safe, because clients trust the cluster CA only to assert
// that a node belongs to the cluster.
func (s *Server) Certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	names := s.namesFor(hello)
	id := strings.Join(names, " ")
	s.mu.Lock()
	c := s.made[id]
	s.mu.Unlock()
	if c != nil {
		return c, nil
	}
	c, err := s.make(names)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.made == nil || len(s.made) >= madeMax {
		s.made = map[string]*tls.Certificate{}
	}
	s.made[id] = c
	return c, nil
}

// namesFor leaves out what the client cannot have dialled, so that a browser's exception outlasts a
// further address of the machine.
func (s *Server) namesFor(hello *tls.ClientHelloInfo) []string {
	browser := slices.Contains(hello.SupportedProtos, "h2")
	var names []string
	if hello.ServerName != "" && len(hello.ServerName) <= 253 {
		names = append(names, strings.ToLower(hello.ServerName))
	}
	if browser && names != nil {
		return names
	}
	local := localAddress(hello)
	if local.IsValid() {
		names = append(names, local.String())
	}
	further := s.names()
	// A proxy on this machine may have accepted the connection at any of the machine's addresses.
	mayBeProxied := !local.IsValid() || local.IsLoopback()
	if mayBeProxied && !browser && s.OwnAddresses != nil {
		further = slices.Concat(further, s.OwnAddresses())
	}
	for _, name := range further {
		a, _ := netip.ParseAddr(name)
		if browser && local.Is4() && a.Is6() && !a.IsLoopback() {
			continue
		}
		name = certifiable(name)
		if len(names) < namesMax && name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// localAddress returns the address at which a TCP connection has arrived, or the zero Addr.
func localAddress(hello *tls.ClientHelloInfo) netip.Addr {
	if hello.Conn == nil {
		return netip.Addr{}
	}
	a, _ := hello.Conn.LocalAddr().(*net.TCPAddr)
	return a.AddrPort().Addr().Unmap().WithZone("")
}

// certifiable returns a host in the form that a certificate needs. It returns "" for a wildcard
// address, and for a name that is not ASCII, which would make the whole certificate invalid.
func certifiable(host string) string {
	if a, err := netip.ParseAddr(host); err == nil {
		if a.IsUnspecified() {
			return ""
		}
		return a.Unmap().WithZone("").String()
	}
	if strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return ""
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// make signs a certificate for the given host names and addresses. IP addresses appear both as IP
// SANs and as DNS SANs, because older versions of librdkafka compare addresses as text.
func (s *Server) make(names []string) (*tls.Certificate, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "cairn"}, DNSNames: names,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, name := range names {
		if a, err := netip.ParseAddr(name); err == nil {
			template.IPAddresses = append(template.IPAddresses, a.AsSlice())
		}
	}
	serial := sha256.Sum256(fmt.Appendf(nil, "%s %q", s.authority.fingerprint, names))
	template.NotBefore, template.NotAfter, template.SerialNumber = always, forever, new(big.Int).SetBytes(serial[:15])
	// Without a source of randomness, the signature is deterministic (RFC 6979).
	der, err := x509.CreateCertificate(nil, template, s.authority.certificate, s.key.Public(), s.authority.key)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der, s.authority.certificate.Raw}, PrivateKey: s.key}, nil
}

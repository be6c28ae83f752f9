// Package reach opens a connection one step at a time, to name the step that fails. It stands in for
// dig, ip route, nc and openssl on a machine without a shell. It sends no application data, has no
// state, and starts no goroutine.
package reach

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cairn/engine/api"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/platform/clock"
)

const (
	stepTimeout  = 12 * time.Second // allows the resolver to try a second name server
	addressesMax = 4
	// Timeout is the longest time that Try takes.
	Timeout = 5 * stepTimeout
)

// Network is the machine's network. discovery.Network implements it.
type Network interface {
	Lookup(ctx context.Context, host string) ([]netip.Addr, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// attempt is the state that one step leaves for the next.
type attempt struct {
	network    Network
	remote     outbound.Remote
	target     string
	host, port string // of the first hop, which may be a proxy
	addresses  []netip.Addr
	conn       net.Conn
}

// SplitAddress parses host:port.
func SplitAddress(address string) (host, port string, _ error) {
	host, port, err := net.SplitHostPort(address)
	number, badPort := strconv.ParseUint(port, 10, 16)
	odd := strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > '~' || r == '/' })
	if err != nil || badPort != nil || number == 0 || host == "" || odd {
		return "", "", fmt.Errorf("the address is %q, want host:port with a port from 1 to 65535", address)
	}
	return host, port, nil
}

// Try runs the steps. An error means that the request is invalid.
func Try(ctx context.Context, n Network, wall clock.Clock, q api.ReachRequest) (r api.ReachReport, err error) {
	a := &attempt{network: n, target: strings.TrimSpace(q.Address), remote: outbound.Remote{Clock: wall}}
	if a.host, a.port, err = SplitAddress(a.target); err != nil {
		return r, err
	}
	if a.remote.Config, err = parse(q.Settings); err != nil {
		return r, err
	}
	type step struct {
		name string
		run  func(context.Context) (detail string, _ error)
	}
	steps := []step{{"dns", a.resolve}, {"route", a.route}, {"tcp", a.connect}}
	if proxy := outbound.ProxyURL(a.remote.Config); proxy != nil {
		a.host, a.port = proxy.Hostname(), proxy.Port()
		steps = append(steps, step{"proxy", a.tunnel})
	}
	if q.TLS || outbound.UsesTLSSettings(a.remote.Config) != "" {
		steps = append(steps, step{"tls", a.handshake})
	}
	for _, s := range steps {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		detail, err := s.run(ctx)
		cancel()
		if err != nil {
			r.Steps = append(r.Steps, api.ReachStep{Name: s.name, Detail: err.Error()})
			break
		}
		r.Steps = append(r.Steps, api.ReachStep{Name: s.name, OK: true, Detail: detail})
	}
	if a.conn != nil {
		_ = a.conn.Close()
	}
	return r, nil
}

func parse(values map[string]string) (settings.Config, error) {
	return settings.Schema{
		Name: "connection test", Settings: slices.Concat(outbound.ClientTLSSettings(), outbound.ProxySettings()),
		Validate: func(c settings.Config) error {
			return errors.Join(outbound.ValidateTLS(c), outbound.ValidateProxy(c))
		},
	}.Parse(values, false)
}

func (a *attempt) resolve(ctx context.Context) (_ string, err error) {
	if literal, err := netip.ParseAddr(a.host); err == nil {
		a.addresses = []netip.Addr{literal}
		return a.host + " needs no lookup", nil
	}
	if a.addresses, err = a.network.Lookup(ctx, a.host); err != nil {
		return "", fmt.Errorf("%w; check the name, and the name servers in the machine's status", err)
	}
	return fmt.Sprintf("%s is %s", a.host, strings.Trim(fmt.Sprint(a.addresses), "[]")), nil
}

// route keeps the addresses that have a route. Connecting a UDP socket sends no packet.
func (a *attempt) route(ctx context.Context) (detail string, err error) {
	var routed []netip.Addr
	for _, address := range a.addresses {
		c, failed := a.network.DialContext(ctx, "udp", net.JoinHostPort(address.String(), a.port))
		if failed != nil {
			err = failed
			continue
		}
		if len(routed) == 0 {
			source, _, _ := net.SplitHostPort(c.LocalAddr().String())
			detail = fmt.Sprintf("to %s from %s", address, source)
		}
		routed = append(routed, address)
		_ = c.Close()
	}
	if len(routed) == 0 {
		return "", fmt.Errorf("no route to %s (%w); check the cable and the gateway", a.host, err)
	}
	a.addresses = routed[:min(len(routed), addressesMax)]
	return detail, nil
}

func (a *attempt) connect(ctx context.Context) (string, error) {
	var failures []string
	for _, address := range a.addresses {
		to, began := net.JoinHostPort(address.String(), a.port), time.Now()
		ctx, cancel := context.WithTimeout(ctx, stepTimeout/time.Duration(len(a.addresses)))
		c, err := a.network.DialContext(ctx, "tcp", to)
		cancel()
		if err == nil {
			a.conn = c
			return fmt.Sprintf("connected to %s in %d ms", to, time.Since(began).Milliseconds()), nil
		}
		failures = append(failures, to+" "+explainDial(err))
	}
	return "", errors.New(strings.Join(failures, "; "))
}

func explainDial(err error) string {
	switch timeout, ok := errors.AsType[net.Error](err); {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused the connection: no program listens on that port, or a firewall rejects it"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "is unreachable: the host or a router on the path is down"
	case ok && timeout.Timeout():
		return "did not respond: a firewall drops the packets, or the host or the path is down"
	}
	return "failed: " + err.Error()
}

func (a *attempt) tunnel(ctx context.Context) (string, error) {
	open := func(context.Context, string, string) (net.Conn, error) { return a.conn, nil }
	_, err := outbound.ProxyDialer(a.remote.Config, open)(ctx, "tcp", a.target)
	return "the proxy has connected to " + a.target, err
}

func (a *attempt) handshake(ctx context.Context) (string, error) {
	config, err := a.remote.ClientTLS()
	if err != nil {
		return "", err
	}
	config.ServerName, _, _ = net.SplitHostPort(a.target)
	c := tls.Client(a.conn, config)
	if err := c.HandshakeContext(ctx); errors.Is(err, context.DeadlineExceeded) {
		return "", errors.New("the handshake timed out: the port does not use TLS, or the path drops large packets")
	} else if err != nil {
		return "", fmt.Errorf("the handshake failed: %w", a.remote.ExplainTLS(err))
	}
	state := c.ConnectionState()
	leaf := state.PeerCertificates[0]
	return fmt.Sprintf("%s, with a certificate from %q that is valid until %s",
		tls.VersionName(state.Version), leaf.Issuer.CommonName, leaf.NotAfter.Format(time.DateOnly)), nil
}

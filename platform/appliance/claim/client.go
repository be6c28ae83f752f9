package claim

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/platform/discovery"
)

const (
	browseTime       = 2 * time.Second
	describeTimeout  = 8 * time.Second
	requestTimeout   = 30 * time.Second // a commit waits for an SD card
	responseBytesMax = 4 << 10
	nodePort         = 9600
)

// ErrFingerprint means that the machine at an address is not the selected one. Nothing was sent to it.
var ErrFingerprint = errors.New("its fingerprint is not the selected one: search for machines again")

// Client reaches unclaimed machines.
type Client struct {
	// Networks returns this machine's addresses with their prefix lengths.
	Networks func() []netip.Prefix
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)
	// Browse is discovery.Network.Browse.
	Browse func(ctx context.Context, kind string, found func(discovery.Service)) error
}

// LAN returns a client for this machine's real networks.
func LAN() Client {
	return Client{discovery.OwnNetworks, new(net.Dialer).DialContext, new(discovery.Network).Browse}
}

// Search returns the unclaimed machines that announce themselves and respond, sorted by name.
func (c Client) Search(ctx context.Context) []Machine {
	addresses := c.announced(ctx)
	all := make([]Machine, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		requests.Go(func() { all[i], _ = c.Describe(ctx, address.String()) }) // it may be claimed by now
	}
	requests.Wait()
	seen := map[string]bool{"": true}
	all = slices.DeleteFunc(all, func(m Machine) bool {
		repeated := seen[m.Fingerprint]
		seen[m.Fingerprint] = true
		return repeated
	})
	slices.SortStableFunc(all, func(a, b Machine) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// announced returns the best address of each announcement, with IPv4 first.
func (c Client) announced(ctx context.Context) (addresses []netip.Addr) {
	ctx, cancel := context.WithTimeout(ctx, browseTime)
	defer cancel()
	networks := c.Networks()
	near := func(a netip.Addr) bool { _, ok := OwnAddressNear(networks, a); return ok }
	// Without multicast, the owner enters addresses.
	_ = c.Browse(ctx, Service, func(s discovery.Service) {
		i := slices.IndexFunc(s.Addresses, near)
		if i >= 0 && len(addresses) < MachinesMax && !slices.Contains(addresses, s.Addresses[i]) {
			addresses = append(addresses, s.Addresses[i])
		}
	})
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses
}

// Describe returns the unclaimed machine at an IP address, which may be written as a URL.
func (c Client) Describe(ctx context.Context, address string) (Machine, error) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	at, err := c.Resolve(address)
	if err != nil {
		return Machine{}, err
	}
	var shown string
	body, err := c.exchange(ctx, at, PathMachine, nil, func(f string) bool { shown = f; return true })
	if err != nil {
		return Machine{}, fmt.Errorf("the machine at %s: %w", at, err)
	}
	var m Machine
	if json.Unmarshal(body, &m) != nil || m.Fingerprint != shown {
		return Machine{}, fmt.Errorf("the machine at %s: %w", at, errForeign)
	}
	m.Address = at.String()
	return m, nil
}

// Send posts a request, with the target's code, to one of the routes. The error wraps ErrFingerprint,
// a *Refusal, or a network error.
func (c Client) Send(ctx context.Context, to Target, path string, q Request) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	at, err := c.Resolve(to.Address)
	if err != nil {
		return err
	}
	q.Code = to.Code
	body, err := json.Marshal(q)
	if err == nil {
		_, err = c.exchange(ctx, at, path, body, func(f string) bool { return f == to.Fingerprint })
	}
	if err != nil {
		return fmt.Errorf("the machine at %s: %w", at, err)
	}
	return nil
}

// Ready reports whether a claimed machine runs a node that is ready, on the default HTTP port.
func (c Client) Ready(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	at, err := c.Resolve(address)
	if err != nil {
		return false
	}
	probe := "http://" + netip.AddrPortFrom(at, nodePort).String() + "/readyz"
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, probe, nil)
	if err != nil {
		return false
	}
	response, err := c.transport(nil).RoundTrip(r)
	if err != nil {
		return false
	}
	_ = response.Body.Close() // unread
	return response.StatusCode == http.StatusOK
}

// Resolve parses a machine's address, and checks that it is in one of this machine's subnets.
func (c Client) Resolve(text string) (netip.Addr, error) {
	host := strings.TrimSpace(text)
	if u, err := url.Parse(host); err == nil && u.Host != "" {
		host = u.Hostname()
	}
	a, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err != nil {
		return a, fmt.Errorf("%.64q is not an IP address: the machine's screen and your router show it", text)
	}
	if _, ok := OwnAddressNear(c.Networks(), a); !ok {
		return a, fmt.Errorf("%s is in another subnet, and a new machine accepts only its own", a)
	}
	return a, nil
}

var errForeign = errors.New("it is not a new cairn machine")

// exchange sends a POST, or a GET if the body is nil. It follows no redirect and uses no proxy.
func (c Client) exchange(
	ctx context.Context, at netip.Addr, path string, body []byte, accept func(fingerprint string) bool,
) ([]byte, error) {
	method, address := http.MethodPost, "https://"+netip.AddrPortFrom(at, Port).String()+path
	if body == nil {
		method = http.MethodGet
	}
	r, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := c.transport(pinned(accept)).RoundTrip(r)
	if errors.Is(err, ErrFingerprint) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("it is off, already claimed, or past its time for the setup (%w)", err)
	}
	defer func() { _ = response.Body.Close() }() // read-only
	body, err = io.ReadAll(io.LimitReader(response.Body, responseBytesMax))
	if err != nil || response.StatusCode == http.StatusOK {
		return body, err
	}
	refusal := new(Refusal)
	if json.Unmarshal(body, refusal) != nil || refusal.Status != response.StatusCode {
		return nil, errForeign
	}
	return nil, refusal
}

func (c Client) transport(config *tls.Config) *http.Transport {
	return &http.Transport{
		DialContext: c.Dial, TLSClientConfig: config, TLSHandshakeTimeout: requestTimeout,
		DisableKeepAlives: true, MaxResponseHeaderBytes: responseBytesMax,
	}
}

func pinned(accept func(fingerprint string) bool) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // VerifyConnection checks the certificate itself
		VerifyConnection: func(s tls.ConnectionState) error {
			if !accept(Fingerprint(s.PeerCertificates[0].Raw)) {
				return ErrFingerprint
			}
			return nil
		},
	}
}

package network

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/appliance/settings"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

const (
	// pollInterval is how often the network configuration is reconciled when the kernel reports no
	// change. Each pass probes the gateways and retries failed steps.
	pollInterval = 10 * time.Second
	// While a gateway is unreachable, the poll interval starts at pollRetryMin and backs off to
	// pollRetryMax.
	pollRetryMax = 2 * time.Second
	pollRetryMin = 50 * time.Millisecond
	// saveAfter limits writes of the leases file: a renewed lease is saved only if its expiry has
	// moved by at least this much. Otherwise short leases would wear out an SD card.
	saveAfter = 10 * time.Minute
	// savedMax is the maximum number of stored leases. A machine may see many different interfaces
	// over its life.
	savedMax = 32
	// eventsMax is the maximum number of events handled between two reconciliations.
	eventsMax = 100
)

// Config configures a Network.
type Config struct {
	Settings settings.Network
	// Etc is the directory of resolv.conf and hosts, which is /etc for Go's resolver.
	Etc string
	// Leases is the file that stores DHCP leases across restarts. If it is empty, leases are not
	// stored.
	Leases string
	// Machine is an ID that is stable for as long as the machine keeps its data. An interface
	// without a permanent MAC address gets a MAC address derived from this ID. If the ID is empty,
	// such an interface gets a different MAC address on each boot.
	Machine string
	// Named, if not nil, is called once with the machine's host name, when the first interface
	// appears.
	Named func(name string)
	// Changed, if not nil, is called with the new state after each change. It must not block on the
	// Network.
	Changed func(State)
	// Stalled, if not nil, is called when resets have not revived an interface that once worked, and the
	// machine is cut off. It must not block on the Network.
	Stalled func(link string)
}

// Network configures this machine's network interfaces.
type Network struct {
	config  Config
	clock   clock.Clock
	random  *rand.Rand
	events  chan func() // functions to run on the Run goroutine
	done    chan struct{}
	readers sync.WaitGroup

	// The fields below are owned by the Run goroutine.
	dirty     bool          // the kernel's state may differ from the desired state
	nextPoll  time.Duration // when to reconcile even if not dirty
	name      string
	first     net.HardwareAddr // MAC of the first interface; identifies the machine in DHCPv6
	ports     map[string]*port // by name
	saved     map[string]*lease.Lease
	problems  map[string]string // error texts, keyed by operation
	written   map[string]string // last written content, by file name
	announcer announcer
	paths     paths
	// withoutRules is set while the kernel is known to have none of the rules of replies.go.
	withoutRules bool
	// published is the State last passed to Config.Changed. It is kept as text, because State
	// contains slices and cannot be compared with ==.
	published string
}

// New returns a Network. Call Run to start it.
func New(c Config) *Network {
	return &Network{config: c, clock: clock.System(), random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		events: make(chan func()), done: make(chan struct{}),
		ports: map[string]*port{}, saved: map[string]*lease.Lease{}, problems: map[string]string{}, written: map[string]string{}}
}

// post passes f to the Run goroutine. It returns false if Run has returned.
func (n *Network) post(f func()) bool {
	select {
	case n.events <- f:
		return true
	case <-n.done:
		return false
	}
}

// Run keeps the network configured until ctx is done, and leaves the configuration in place. It
// returns an error only if it cannot start.
func (n *Network) Run(ctx context.Context) error {
	defer n.readers.Wait()
	defer close(n.done)
	changes, err := nl.Subscribe(unix.NETLINK_ROUTE, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR,
		unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV6_IFINFO, unix.RTNLGRP_ND_USEROPT)
	if err != nil {
		return fmt.Errorf("watch network interfaces: %w", err)
	}
	defer changes.Close()
	if err := prepare(); err != nil {
		return err
	}
	n.restore()
	defer n.paths.close()
	defer func() {
		for _, p := range n.ports {
			n.close(p)
		}
	}()
	n.readers.Go(func() { n.watch(changes) })
	n.dirty = true
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		timer.Reset(n.step(ctx))
		select {
		case <-ctx.Done():
			return nil
		case f := <-n.events:
			f()
			n.drain()
		case <-timer.C:
		}
	}
}

// drain handles the events that are already queued, because changes tend to arrive in bursts.
func (n *Network) drain() {
	for range eventsMax {
		select {
		case f := <-n.events:
			f()
		default:
			return
		}
	}
}

// prepare brings up the loopback interface. It also sets promote_secondaries, because otherwise
// deleting an address would delete the newer addresses in the same subnet too.
func prepare() error {
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.LinkSetUp(lo)
	}
	if err != nil {
		return fmt.Errorf("bring up the loopback interface: %w", err)
	}
	return errors.Join(os.WriteFile("/proc/sys/net/ipv4/conf/all/promote_secondaries", []byte("1"), 0o644), ignoreDeadRoutes())
}

// watch forwards the kernel's change notifications to the Run goroutine.
func (n *Network) watch(changes *nl.NetlinkSocket) {
	for {
		messages, _, err := changes.Receive()
		// ENOBUFS: notifications were lost, so assume a change
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return
		}
		changed := err != nil
		for _, m := range messages {
			if m.Header.Type != unix.RTM_NEWNDUSEROPT {
				changed = true
			} else if a, ok := announcement(m); ok && !n.post(func() { n.applyAdvertisement(a) }) {
				return
			}
		}
		if changed && !n.post(func() { n.dirty = true }) {
			return
		}
	}
}

// step does all work that is due, and returns the time until more is due.
func (n *Network) step(ctx context.Context) time.Duration {
	for {
		now := n.clock.Now()
		if n.dirty || now.Mono >= n.nextPoll {
			n.dirty = false
			n.nextPoll = now.Mono + pollInterval
			n.reconcile(now)
		}
		next := min(n.nextPoll, n.watchPaths(ctx, now.Mono))
		for _, p := range n.ports {
			next = min(next, n.tick(p, now))
		}
		n.announce(now.Mono)
		if at, more := n.announcer.due(); more {
			next = min(next, at)
		}
		if !n.dirty {
			return max(next-now.Mono, time.Millisecond)
		}
	}
}

// reconcile compares the kernel's state with the desired state, and applies the difference.
func (n *Network) reconcile(now clock.Now) {
	links, err := observe()
	if n.problem("observe", err); err != nil {
		n.nextPoll = now.Mono + pollRetryMax
		return
	}
	need, err := needs()
	n.problem("needs", err)
	n.choose(links)
	var cards []found
	var have []Link
	grants := map[string]linkFacts{}
	for _, f := range links {
		a := n.config.Settings.Of(f.Name, f.mac).Addressing
		if f.Parent == "" {
			cards = append(cards, f)
		} else if a, err = vlanOf(n.config.Settings, links, f); err != nil {
			continue // the VLAN is not configured, so plan removes it
		}
		p := n.ports[f.Name]
		if p == nil || p.index != f.index || p.mac.String() != f.mac.String() {
			if p != nil {
				n.close(p)
			}
			p = &port{mtu: originalMTU(f.Link)}
			n.ports[f.Name] = p
		}
		n.follow(p, f, a, need[f.index], now)
		if p.client != nil && p.client.Lease() != nil {
			n.remember(p, p.client.Lease().At(now))
		}
		p.granted = p.current()
		grants[f.Name] = linkFacts{
			leases: p.granted, mac: n.stable(f).String(), mtu: p.mtu, alive: p.alive(now),
			several: len(links) > 1, routers: f.routers, failed: p.failedGateways(),
		}
		n.tune(p)
	}
	for name, p := range n.ports {
		if !slices.ContainsFunc(links, func(f found) bool { return f.Name == name }) {
			n.close(p)
			delete(n.ports, name)
		}
	}
	for _, f := range links {
		have = append(have, f.Link)
	}
	wanted := want(n.config.Settings, cards, grants)
	detours := n.paths.steer(wanted)
	n.problem("apply", apply(plan(have, wanted)))
	n.problem("rules", n.routeReplies(wanted))
	n.moveConnections(wanted)
	n.write("resolv.conf", resolver(wanted))
	n.announcer.observe(now.Mono, links)
	n.probeGateways(now.Mono, wanted)
	n.recoverStalls(now.Mono)
	n.publish(links, wanted, detours)
}

// mtuVariable is the prefix of an environment variable whose name ends in an interface name. The
// variable holds that interface's original MTU. It is needed after PID 1 re-executes itself, when
// the kernel reports only the MTU that this package has configured.
const mtuVariable = "APPLIANCE_MTU_"

// originalMTU returns the MTU that an interface had before this package changed it. It returns 0
// for a VLAN, which follows its parent.
func originalMTU(l Link) int {
	if l.Parent != "" {
		return 0
	}
	if mtu, err := strconv.Atoi(os.Getenv(mtuVariable + l.Name)); err == nil {
		return mtu
	}
	// If Setenv fails, the process mistakes the configured MTU for the original MTU after it
	// re-executes itself.
	_ = os.Setenv(mtuVariable+l.Name, strconv.Itoa(l.MTU))
	return l.MTU
}

// vlanOf returns the settings of a VLAN's link, and an error if there are none.
func vlanOf(s settings.Network, links []found, f found) (settings.Addressing, error) {
	for _, card := range links {
		if card.Name != f.Parent {
			continue
		}
		for _, v := range s.Of(card.Name, card.mac).VLANs {
			if v.ID == f.VLAN {
				return v.Addressing, nil
			}
		}
	}
	return settings.Addressing{}, fmt.Errorf("no settings for %s", f.Name)
}

// choose sets the machine's host name, once: immediately if the name is configured, or else when
// the first interface appears.
func (n *Network) choose(links []found) {
	if n.name != "" || len(links) == 0 && n.config.Settings.HostName == "" {
		return
	}
	var mac net.HardwareAddr
	if len(links) > 0 {
		mac = n.stable(links[0])
	}
	n.name, n.first = HostName(n.config.Settings, mac), mac
	n.write("hosts", hosts(n.name))
	if n.config.Named != nil {
		n.config.Named(n.name)
	}
}

// stable returns a MAC address for an interface that stays the same across boots. If the hardware
// has no permanent address, the result is derived from Config.Machine and marked as unicast and
// locally administered.
func (n *Network) stable(f found) net.HardwareAddr {
	if !f.random || n.config.Machine == "" {
		return f.mac
	}
	sum := sha256.Sum256([]byte(n.config.Machine + " " + f.Name))
	sum[0] = sum[0]&^1 | 2
	return sum[:6]
}

// HostName returns the machine's host name: the configured name, or else a name derived from mac,
// the address of its first interface.
func HostName(s settings.Network, mac net.HardwareAddr) string {
	if s.HostName != "" {
		return s.HostName
	}
	return fmt.Sprintf("cairn-%x", []byte(mac[max(len(mac)-3, 0):]))
}

// hosts returns the content of /etc/hosts. Without that file, Go's resolver cannot resolve
// localhost.
func hosts(name string) string {
	return fmt.Sprintf("127.0.0.1 localhost\n::1 localhost\n127.0.1.1 %s\n", name)
}

// problem records the error of an operation, or clears it if err is nil.
func (n *Network) problem(what string, err error) {
	delete(n.problems, what)
	if err != nil {
		n.problems[what] = err.Error()
	}
}

// write replaces a file in Config.Etc if its content has changed.
func (n *Network) write(name, text string) {
	if n.written[name] == text {
		return
	}
	err := vfs.WriteFile(vfs.OS(), filepath.Join(n.config.Etc, name), []byte(text))
	if n.problem(name, err); err == nil {
		n.written[name] = text
	}
}

// key identifies a link's lease in the leases file. It uses the MAC address, so that the lease
// survives a renamed interface.
func (p *port) key() string { return fmt.Sprintf("%s %d", p.mac, p.VLAN) }

// restore loads the stored leases. A corrupt file is ignored, because the DHCP server will assign
// an address anyway.
func (n *Network) restore() {
	b, err := os.ReadFile(n.config.Leases)
	if err == nil {
		err = json.Unmarshal(b, &n.saved)
	}
	if n.config.Leases != "" && !errors.Is(err, fs.ErrNotExist) {
		n.problem("leases", err)
	}
	for key, l := range n.saved {
		if l == nil || !l.Address.IsValid() || !l.Address.Addr().Is4() {
			delete(n.saved, key)
		}
	}
	if n.saved == nil {
		n.saved = map[string]*lease.Lease{}
	}
}

func (n *Network) remember(p *port, l *lease.Lease) {
	if before := n.saved[p.key()]; before.Same(l) && l.Ends.Sub(before.Ends) < saveAfter {
		return
	}
	n.saved[p.key()] = l
	for len(n.saved) > savedMax {
		first := p.key()
		for key, other := range n.saved {
			if other.Ends.Before(n.saved[first].Ends) {
				first = key
			}
		}
		delete(n.saved, first)
	}
	if n.config.Leases == "" {
		return
	}
	b, err := json.Marshal(n.saved)
	if err == nil {
		err = vfs.WriteFile(vfs.OS(), n.config.Leases, b)
	}
	n.problem("leases", err)
}

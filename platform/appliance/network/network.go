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
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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
	// lookEvery is how often the kernel is looked at though it reported no change: gateways are
	// asked then, and what was refused is tried again.
	lookEvery = 10 * time.Second
	// lookSoon is the same while a gateway does not answer, after first looks that come sooner.
	lookSoon  = 2 * time.Second
	lookFirst = 50 * time.Millisecond
	// saveAfter is how much longer a lease must run before it is stored once more. Short leases
	// would wear out a card otherwise.
	saveAfter = 10 * time.Minute
	// savedMax is how many cards' leases are stored. A machine may see many cards in its life.
	savedMax = 32
	// eventsMax is how many events are taken before the machine looks at what follows from them.
	eventsMax = 100
)

// Config is what a Network needs.
type Config struct {
	Settings settings.Network
	// Etc is the directory of resolv.conf and hosts, which is /etc for Go's resolver.
	Etc string
	// Leases is a file that remembers leases across restarts. "": nothing does.
	Leases string
	// Machine is an id that stays the same as long as the machine's data. Cards without a hardware
	// address of their own get one that follows from it. "": they have another one after each start.
	Machine string
	// Named is told the machine's name, once, when the first card is there. It may be nil.
	Named func(name string)
	// Changed is told the state whenever it differs from the one before. It may be nil. It must not
	// wait for the Network.
	Changed func(State)
}

// Network is the network of this machine.
type Network struct {
	config  Config
	clock   clock.Clock
	random  *rand.Rand
	events  chan func() // run by the owner
	done    chan struct{}
	readers sync.WaitGroup

	// What follows belongs to the goroutine of Run.
	dirty     bool          // the kernel may have something else than it should
	look      time.Duration // when to look at it anyway
	name      string
	first     net.HardwareAddr // of the first card, which names the machine to DHCPv6 servers
	ports     map[string]*port // by name
	saved     map[string]*lease.Lease
	problems  map[string]string // by what failed
	written   map[string]string // files, by name
	announcer announcer
	// published is the last state, as text: it has slices, which do not compare.
	published string
}

// New returns a network that Run will drive.
func New(c Config) *Network {
	return &Network{config: c, clock: clock.System(), random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		events: make(chan func()), done: make(chan struct{}),
		ports: map[string]*port{}, saved: map[string]*lease.Lease{}, problems: map[string]string{}, written: map[string]string{}}
}

// post has the owner run f. It reports whether the owner is still there.
func (n *Network) post(f func()) bool {
	select {
	case n.events <- f:
		return true
	case <-n.done:
		return false
	}
}

// Run connects the machine until ctx ends. What it configured stays. It returns an error only if it
// cannot begin.
func (n *Network) Run(ctx context.Context) error {
	defer n.readers.Wait()
	defer close(n.done)
	changes, err := nl.Subscribe(unix.NETLINK_ROUTE, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR,
		unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV6_IFINFO, unix.RTNLGRP_ND_USEROPT)
	if err != nil {
		return fmt.Errorf("watch network cards: %w", err)
	}
	defer changes.Close()
	if err := prepare(); err != nil {
		return err
	}
	n.restore()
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
		timer.Reset(n.turn())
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

// drain takes the events that wait already: many changes come together.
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

// prepare makes the loopback interface work. It also has an address stay when an older one of its
// network is deleted, which the kernel would delete it with.
func prepare() error {
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.LinkSetUp(lo)
	}
	if err != nil {
		return fmt.Errorf("set lo up: %w", err)
	}
	return errors.Join(os.WriteFile("/proc/sys/net/ipv4/conf/all/promote_secondaries", []byte("1"), 0o644), ignoreDeadRoutes())
}

// watch tells the owner that the kernel changed something.
func (n *Network) watch(changes *nl.NetlinkSocket) {
	for {
		messages, _, err := changes.Receive()
		if err != nil && !errors.Is(err, unix.ENOBUFS) { // that some were lost is a change too
			return
		}
		changed := err != nil
		for _, m := range messages {
			if m.Header.Type != unix.RTM_NEWNDUSEROPT {
				changed = true
			} else if a, ok := announcement(m); ok && !n.post(func() { n.hear(a) }) {
				return
			}
		}
		if changed && !n.post(func() { n.dirty = true }) {
			return
		}
	}
}

// turn does what is due, and returns how long nothing more is.
func (n *Network) turn() time.Duration {
	for {
		now := n.clock.Now()
		if n.dirty || now.Mono >= n.look {
			n.dirty = false
			n.look = now.Mono + lookEvery
			n.settle(now)
		}
		next := n.look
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

// settle compares what the kernel has with what it is to have, and carries out the difference.
func (n *Network) settle(now clock.Now) {
	links, err := observe()
	if n.problem("observe", err); err != nil {
		n.look = now.Mono + lookSoon
		return
	}
	need, err := needs()
	n.problem("needs", err)
	n.choose(links)
	var cards []found
	var have []Link
	grants := map[string]grant{}
	for _, f := range links {
		a := n.config.Settings.Of(f.Name, f.mac).Addressing
		if f.Parent == "" {
			cards = append(cards, f)
		} else if a, err = vlanOf(n.config.Settings, links, f); err != nil {
			continue // plan removes it
		}
		p := n.ports[f.Name]
		if p == nil || p.index != f.index || p.mac.String() != f.mac.String() {
			if p != nil {
				n.close(p)
			}
			p = &port{mtu: cameWith(f.Link), answering: map[netip.Addr]bool{}}
			n.ports[f.Name] = p
		}
		n.follow(p, f, a, need[f.index], now)
		if p.client != nil && p.client.Lease() != nil {
			n.remember(p, p.client.Lease().At(now))
		}
		p.granted = p.current()
		grants[f.Name] = grant{leases: p.granted, mac: n.stable(f).String(), mtu: p.mtu, alive: p.alive(now)}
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
	var errs []error
	for _, s := range plan(have, wanted) {
		errs = append(errs, apply(s))
	}
	n.problem("apply", errors.Join(errs...))
	n.write("resolv.conf", resolver(wanted))
	n.announcer.observe(now.Mono, links)
	n.publish(links)
}

// mtuVariable, with the name of a card behind it, has the MTU that the card came with, for the next
// process of this start: it finds the one that the settings of this process ask for.
const mtuVariable = "APPLIANCE_MTU_"

// cameWith returns the MTU that a card had before this package changed it. A VLAN follows its card.
func cameWith(l Link) int {
	if l.Parent != "" {
		return 0
	}
	if mtu, err := strconv.Atoi(os.Getenv(mtuVariable + l.Name)); err == nil {
		return mtu
	}
	_ = os.Setenv(mtuVariable+l.Name, strconv.Itoa(l.MTU)) // without it, the MTU stays as it is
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

// choose names the machine as soon as it has a card.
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

// stable returns the hardware address that a card is to have. The bits of the first byte say that it
// is for one machine, and made up.
func (n *Network) stable(f found) net.HardwareAddr {
	if !f.random || n.config.Machine == "" {
		return f.mac
	}
	sum := sha256.Sum256([]byte(n.config.Machine + " " + f.Name))
	sum[0] = sum[0]&^1 | 2
	return sum[:6]
}

// HostName is the name of a machine: that of its settings, or one that follows from its first card.
func HostName(s settings.Network, mac net.HardwareAddr) string {
	if s.HostName != "" {
		return s.HostName
	}
	return fmt.Sprintf("cairn-%x", []byte(mac[max(len(mac)-3, 0):]))
}

// hosts is the text of the file hosts. Without it, Go's resolver does not know localhost.
func hosts(name string) string {
	return fmt.Sprintf("127.0.0.1 localhost\n::1 localhost\n127.0.1.1 %s\n", name)
}

// problem notes an error, or its end.
func (n *Network) problem(what string, err error) {
	delete(n.problems, what)
	if err != nil {
		n.problems[what] = err.Error()
	}
}

// write replaces a file of Etc if its text is new.
func (n *Network) write(name, text string) {
	if n.written[name] == text {
		return
	}
	err := vfs.WriteFile(vfs.OS(), filepath.Join(n.config.Etc, name), []byte(text))
	if n.problem(name, err); err == nil {
		n.written[name] = text
	}
}

// key is the name of a link's lease in the file: it belongs to the card, whatever the card is
// called.
func (p *port) key() string { return fmt.Sprintf("%s %d", p.mac, p.VLAN) }

// restore reads the leases of the time before. A file that is damaged is as good as none: servers
// give out addresses anyway.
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

// publish makes the state, and asks the gateways.
func (n *Network) publish(links []found) {
	s := State{HostName: n.name, TimeServers: n.config.Settings.TimeServers}
	for _, f := range links {
		p := n.ports[f.Name]
		if p == nil {
			continue
		}
		l := LinkState{Name: f.Name, MAC: f.mac.String(), Connected: f.carrier, Addresses: f.all, Gateways: f.gateways}
		for _, g := range f.gateways {
			p.answering[g] = f.carrier && answers(f.index, g, p.answering[g])
			if p.answering[g] {
				l.Answering = append(l.Answering, g)
			}
		}
		if f.carrier && len(l.Answering) < len(f.gateways) {
			n.look = min(n.look, n.clock.Now().Mono+min(lookFirst<<min(p.unanswered, 10), lookSoon))
			p.unanswered++
		} else {
			p.unanswered = 0
		}
		if p.client != nil {
			l.Waiting = p.client.Silent(n.clock.Now()) >= silence
		}
		for _, given := range p.granted {
			if len(n.config.Settings.TimeServers) > 0 {
				break
			}
			for _, t := range given.TimeServers {
				s.TimeServers, s.FromDHCP = append(s.TimeServers, t.String()), true
			}
		}
		s.Links = append(s.Links, l)
	}
	for _, text := range n.problems {
		s.Problems = append(s.Problems, strings.ReplaceAll(text, "\n", "; "))
	}
	slices.Sort(s.Problems)
	type whole State // without String, which leaves things out
	if text := fmt.Sprintf("%+v", whole(s)); text != n.published {
		n.published = text
		if n.config.Changed != nil {
			n.config.Changed(s)
		}
	}
}

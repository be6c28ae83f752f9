package setup

import (
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"time"

	"cairn/platform/appliance/claim"
	"cairn/platform/discovery"
)

// sharedName, with .local, reaches any one of the unclaimed machines.
const sharedName = "cairn"

// Presence is what a machine shows on its screen and announces on the network.
type Presence struct {
	Name              string
	Networks          []netip.Prefix
	Fingerprint, Code string
	Unclaimed         bool
	Kept              bool // other machines cannot claim it
}

// banner returns the instructions for the screen, or "" if there are none.
func (p Presence) banner() string {
	if !p.Unclaimed || len(p.Networks) == 0 || p.Name == "" {
		return ""
	}
	text := fmt.Sprintf("%s is ready for setup. Open http://%s.local or http://%s\n  Fingerprint: %s\n",
		p.Name, sharedName, urlHost(p.Networks[0].Addr()), claim.Abbreviate(p.Fingerprint))
	if p.Code != "" {
		text += "  Setup code: " + p.Code + "\n"
	}
	return text
}

func urlHost(a netip.Addr) string {
	if a.Is6() {
		return "[" + a.String() + "]"
	}
	return a.String()
}

// Display shows a Presence on a real machine. It is not safe for concurrent use.
type Display struct {
	Screen io.Writer
	Log    *slog.Logger

	own, shared announcement
	printed     string
	printedAt   time.Time
}

// Show implements Deps.Show. It repeats the banner, which other messages push off the screen.
func (d *Display) Show(p Presence) {
	page := discovery.Service{Kind: "_https._tcp", Instance: p.Name, Port: claim.Port}
	shared := ""
	if p.Unclaimed && p.Name != "" {
		shared = sharedName
	}
	if shared != "" && !p.Kept {
		page.Kind = claim.Service
	}
	d.own.set(p.Name, page, d.Log)
	d.shared.set(shared, discovery.Service{Kind: "_http._tcp", Instance: p.Name, Port: 80}, d.Log)
	if text := p.banner(); text != d.printed || time.Since(d.printedAt) > time.Minute {
		d.printed, d.printedAt = text, time.Now()
		_, _ = io.WriteString(d.Screen, text) // there is no other place to report this
	}
}

// announcement is one host name in mDNS.
type announcement struct {
	host, kind string
	announcer  *discovery.Announcer
}

// set announces a host with one service, or nothing if the host is empty.
func (a *announcement) set(host string, service discovery.Service, log *slog.Logger) {
	if a.announcer != nil && host != a.host {
		_ = a.announcer.Close() // it never fails
		*a = announcement{}
	}
	if host == "" || service.Kind == a.kind {
		return
	}
	if a.announcer == nil {
		a.announcer = new(discovery.Network).Announce(host, log)
	}
	a.host, a.kind = host, service.Kind
	a.announcer.Set([]discovery.Service{service})
}

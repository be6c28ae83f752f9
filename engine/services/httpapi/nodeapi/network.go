package nodeapi

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/httpapi/nodeapi/reach"
	"cairn/platform/clock"
	"cairn/platform/discovery"
)

func (a *Appliance) addNetworkRoutes(t *route.Table, wall clock.Clock) {
	newRoute := route.Route{Path: "/appliance", Tag: "The image", Access: route.Admins, Timeout: reach.Timeout}.With
	route.Handle(t, newRoute("addAppliancePeer", http.MethodPost, "/peers", "Tell this machine where another node is",
		"For networks without multicast. The node tries the address while it has no cluster or no quorum."), a.addPeer)
	r := newRoute("reachFromAppliance", http.MethodPost, "/reach", "Try a connection from this machine",
		"A failed connection gives status 200 too: check the last step.")
	route.Handle(t, r, func(ctx context.Context, in *struct{ Body v1.ReachRequest }) (v1.ReachReport, error) {
		if a == nil {
			return v1.ReachReport{}, errNotAppliance
		}
		report, err := reach.Try(ctx, new(discovery.Network), wall, in.Body)
		if err != nil {
			return report, route.Invalid("%v", err)
		}
		return report, nil
	})
}

// AppliancePeer is another machine with the same join secret.
type AppliancePeer struct {
	Address string `json:"address" maxLength:"300" doc:"A host, or host:port. The default port is 9601."`
}

func (a *Appliance) addPeer(_ context.Context, in *struct{ Body AppliancePeer }) (route.None, error) {
	if a == nil || a.AddPeer == nil {
		return route.None{}, errNotAppliance
	}
	address := strings.TrimSpace(in.Body.Address)
	host := strings.Trim(address, "[]")
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(address, ":") {
		address = net.JoinHostPort(host, "9601")
	}
	if _, _, err := reach.SplitAddress(address); err != nil {
		return route.None{}, route.Invalid("%v", err)
	}
	return a.change(func() error { return a.AddPeer(address) })
}

package adoption

import (
	"context"
	"net"
	"net/http"
	"time"

	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/platform/appliance/claim"
)

// NewMachines is the result of a search.
type NewMachines struct {
	Machines []NewMachine `json:"machines"`
	Settings string       `json:"settings" doc:"The part of this node's cairn.toml that suits another machine."`
}

// NewMachine is an unclaimed machine with the cairn image.
type NewMachine struct {
	Name        string `json:"name"`
	Address     string `json:"address"`
	Fingerprint string `json:"fingerprint" doc:"The SHA-256 hash of its certificate. Its screen shows the start."`
	Version     string `json:"version"`
	Board       string `json:"board"`
	NeedsCode   bool   `json:"needs_code"`
	SecondsLeft int32  `json:"seconds_left" doc:"The time until it stops accepting claims."`
}

// SelectedMachine is a machine from a search.
type SelectedMachine struct {
	Address     string `json:"address"`
	Fingerprint string `json:"fingerprint" doc:"Nothing is sent to a machine with another certificate."`
	Code        string `json:"code,omitempty" doc:"The setup code on its screen, if it needs one."`
}

// Adoption is the body of a request to adopt a machine.
type Adoption struct {
	Machine  SelectedMachine `json:"machine"`
	Settings string          `json:"settings,omitempty" doc:"Its cairn.toml, without secret and join."`
	Replaces int32           `json:"replaces,omitempty" minimum:"0" doc:"A dead node to remove afterwards."`
}

// AdoptedNode is a machine that has joined.
type AdoptedNode struct {
	Node int32 `json:"node"`
}

type routes struct {
	env  *service.Env
	mqtt bool
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	return service.Service{Routes: routes{env, len(cfg.MQTT.Listen) > 0}.add}, nil
}

func (s routes) add(t *route.Table) {
	newRoute := route.Route{Path: "/cluster/new-machines", Tag: "Nodes", Access: route.Admins, Timeout: time.Minute}.With
	route.Handle(t, newRoute("findNewMachines", http.MethodGet, "", "Find unclaimed machines in this node's subnets", ""), s.find)
	route.Handle(t, newRoute("blinkNewMachine", http.MethodPost, "/blink", "Make an unclaimed machine blink", ""), s.blink)
	r := newRoute("adoptNewMachine", http.MethodPost, "/adoption", "Add an unclaimed machine to the cluster",
		"The response comes once the machine has joined. If the request is cancelled earlier, no node is removed.")
	r.Timeout += joinTimeout
	route.Handle(t, r, s.adopt)
}

// checkReachable fails unless another machine could join through this node.
func (s routes) checkReachable(ctx context.Context) error {
	c, err := s.env.Cluster.AwaitStatus(ctx)
	if err != nil {
		return route.WithStatus(http.StatusServiceUnavailable, err)
	}
	host := ""
	if own := find(c, c.Server); own != nil && s.env.Pipes != nil {
		host, _, _ = net.SplitHostPort(own.Peer)
	}
	if host == "" || host == "localhost" || net.ParseIP(host).IsLoopback() {
		return conflict("other machines cannot join this node, because it is standalone or listens on loopback: " +
			"start it with --lan, and run `cairn cluster invite`")
	}
	return nil
}

func (s routes) find(ctx context.Context, in *struct {
	Address string `query:"address" doc:"Ask only the machine with this IP address, without multicast."`
},
) (out NewMachines, err error) {
	if err := s.checkReachable(ctx); err != nil {
		return out, err
	}
	found := make([]claim.Machine, 1)
	if in.Address == "" {
		found = claim.LAN().Search(ctx)
	} else if found[0], err = claim.LAN().Describe(ctx, in.Address); err != nil {
		return out, conflict("%v", err)
	}
	out.Machines = route.Convert(found, func(m claim.Machine) NewMachine { return NewMachine(m) })
	if machine := s.env.Appliance; machine != nil && machine.SharedSettings != nil {
		out.Settings, err = machine.SharedSettings()
	} else if s.mqtt {
		out.Settings = "mqtt-listen = \":1883\"\n"
	}
	return out, err
}

func (s routes) blink(ctx context.Context, in *struct{ Body SelectedMachine }) (route.None, error) {
	if err := s.checkReachable(ctx); err != nil {
		return route.None{}, err
	}
	if err := claim.LAN().Send(ctx, claim.Target(in.Body), claim.PathBlink, claim.Request{}); err != nil {
		return route.None{}, conflict("%v", err)
	}
	return route.None{}, nil
}

func (s routes) adopt(ctx context.Context, in *struct{ Body Adoption }) (AdoptedNode, error) {
	if err := s.checkReachable(ctx); err != nil {
		return AdoptedNode{}, err
	}
	id, err := adopter{s.env.Cluster, claim.LAN().Send, claim.LAN().Ready}.adopt(ctx, in.Body)
	return AdoptedNode{id}, err
}

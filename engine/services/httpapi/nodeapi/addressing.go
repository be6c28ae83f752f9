package nodeapi

import (
	"context"
	"slices"

	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/status"
)

// ApplianceNetwork is a machine's addresses and time servers.
type ApplianceNetwork struct {
	TimeServers []string             `json:"time_servers,omitempty" doc:"NTP servers. The default is those from DHCP, or else a public one."`
	Interfaces  []ApplianceInterface `json:"interfaces,omitempty" doc:"An interface that a request omits keeps its settings."`
}

// ApplianceInterface is a network interface with its settings.
type ApplianceInterface struct {
	Name        string   `json:"name"`
	MAC         string   `json:"mac,omitempty" doc:"Ignored in a request."`
	DHCP        bool     `json:"dhcp"`
	Addresses   []string `json:"addresses,omitempty" doc:"Static addresses, such as 192.168.1.20/24."`
	Gateways    []string `json:"gateways,omitempty"`
	NameServers []string `json:"name_servers,omitempty"`

	CurrentAddresses   []string `json:"current_addresses,omitempty" doc:"In use now. Ignored in a request."`
	CurrentGateways    []string `json:"current_gateways,omitempty" doc:"In use now. Ignored in a request."`
	CurrentNameServers []string `json:"current_name_servers,omitempty" doc:"In use now. Ignored in a request."`
}

func (a *Appliance) network(_ context.Context, _ *struct{}) (ApplianceNetwork, error) {
	if a == nil || a.Network == nil {
		return ApplianceNetwork{}, errNotAppliance
	}
	n := a.Network()
	return ApplianceNetwork{n.TimeServers, route.Convert(n.Interfaces, func(i status.Interface) ApplianceInterface { return ApplianceInterface(i) })}, nil
}

func (a *Appliance) tryNetwork(ctx context.Context, in *struct{ Body ApplianceNetwork }) (route.None, error) {
	now, err := a.network(ctx, nil)
	if err != nil {
		return route.None{}, err
	}
	wanted := status.Network{TimeServers: in.Body.TimeServers}
	for _, i := range in.Body.Interfaces {
		at := slices.IndexFunc(now.Interfaces, func(have ApplianceInterface) bool { return have.Name == i.Name })
		if at < 0 {
			return route.None{}, route.Invalid("this machine has no network interface %q", i.Name)
		}
		i.MAC = now.Interfaces[at].MAC
		wanted.Interfaces = append(wanted.Interfaces, status.Interface(i))
	}
	return a.change(func() error { return a.TryNetwork(wanted) })
}

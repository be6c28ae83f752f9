package appliance

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"cairn/platform/appliance/status"
)

// addressing returns the time servers, and the settings of each interface that is not a VLAN.
func (m *machine) addressing() status.Network {
	configured := m.settingsStore.settings.Network
	out := status.Network{TimeServers: configured.TimeServers}
	state := m.network.Load()
	if state == nil {
		return out
	}
	for _, l := range state.Links {
		if strings.Contains(l.Name, ".") {
			continue
		}
		mac, _ := net.ParseMAC(l.MAC) // without a MAC address, only the name selects
		c := configured.Of(l.Name, mac)
		out.Interfaces = append(out.Interfaces, status.Interface{
			Name: l.Name, MAC: l.MAC, DHCP: c.UsesDHCP(), Addresses: c.Addresses, Gateways: c.Gateways, NameServers: c.NameServers,
			CurrentAddresses: stringsOf(l.Addresses), CurrentGateways: stringsOf(l.Gateways), CurrentNameServers: stringsOf(state.NameServers),
		})
	}
	return out
}

func (m *machine) tryAddressing(n status.Network) error {
	if m.program.WithNetwork == nil {
		return errors.ErrUnsupported
	}
	file, err := m.settingsStore.file()
	if err != nil {
		return err
	}
	edited, err := m.program.WithNetwork(file, n)
	if err != nil {
		return err
	}
	return m.trySettings([]byte(edited))
}

func stringsOf[T fmt.Stringer](values []T) (texts []string) {
	for _, v := range values {
		texts = append(texts, v.String())
	}
	return texts
}

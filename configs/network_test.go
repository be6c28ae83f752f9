package configs

import (
	"reflect"
	"strings"
	"testing"

	"cairn/platform/appliance/status"
)

func TestWithNetworkKeepsOtherSettings(t *testing.T) {
	static := status.Interface{Name: "eth0", MAC: "52:54:00:12:34:ab", Addresses: []string{"10.0.0.5/24"}, Gateways: []string{"10.0.0.1"}}
	const rest, address = "lan = true\nkafka.'num.partitions' = 3\n", `addresses = ["10.0.0.5/24"], gateways = ["10.0.0.1"]`
	for _, c := range []struct {
		before, after string
		to            status.Interface
	}{
		{"", `card = [{name = "eth0", ` + address + `}]`, static},
		{
			"[Network]\nhost-name = 'a'\nTime-Servers = ['old']\n[[Network.Card]]\nname = 'eth1'\n" +
				"[[Network.Card]]\nMAC = '52-54-00-12-34-AB'\nDHCP = true\nmtu = 1400\n[[Network.Card.vlan]]\nid = 20",
			"host-name = 'a'\ncard = [{name = 'eth1'}, {mac = '52-54-00-12-34-AB', mtu = 1400, vlan = [{id = 20}], " + address + "}]", static,
		},
		{`network.card = [{name = "eth0", eee = false, ` + address + `}]`, `card = [{name = "eth0", eee = false}]`, status.Interface{Name: "eth0", DHCP: true}},
		{"", `card = [{name = "eth0", dhcp = false}]`, status.Interface{Name: "eth0"}},
	} {
		text, err := WithNetwork([]byte(rest+c.before), status.Network{TimeServers: []string{"ntp"}, Interfaces: []status.Interface{c.to}})
		if err != nil {
			t.Fatal(err)
		}
		got, err := ForMachine([]byte(text))
		want, _ := ForMachine([]byte(rest + "[network]\ntime-servers = ['ntp']\n" + c.after))
		if err != nil || !reflect.DeepEqual(got.Network, want.Network) || string(got.Node) != string(want.Node) {
			t.Errorf("%s\nbecame\n%s\n%v", c.before, text, err)
		}
	}
}

func TestNetworkKeysOfAnInterfaceAreSuggested(t *testing.T) {
	for key, want := range map[string]string{"address": "card.addresses", "Gateway": "card.gateways", "time-server": "time-servers"} {
		if _, err := ForMachine([]byte("[network]\n" + key + " = 'x'")); err == nil || !strings.Contains(err.Error(), `mean "network.`+want) {
			t.Errorf("%s: %v", key, err)
		}
	}
}

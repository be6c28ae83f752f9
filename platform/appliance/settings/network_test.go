package settings

import (
	"strings"
	"testing"
)

func card(a Addressing) Network { return Network{Cards: []Card{{Name: "eth0", Addressing: a}}} }

func TestSettingsThatAreRight(t *testing.T) {
	for name, s := range map[string]Network{
		"none": {},
		"all": {HostName: "press-3", TimeServers: []string{"192.168.1.1", "ntp.example.org", "ntp.example.org:123"}, Cards: []Card{
			{Name: "eth0", MTU: 9000, Addressing: Addressing{
				Addresses: []string{"192.168.1.20/24", "2001:db8::20/64"}, Gateways: []string{"192.168.1.1", "fe80::1"},
				NameServers: []string{"192.168.1.1"}, Search: []string{"plant.example"}},
				VLANs: []VLAN{{ID: 20}, {ID: 30, Addressing: Addressing{Addresses: []string{"10.0.0.1/31"}}}}},
			{MAC: "52:54:00:12:34:56"},
		}},
	} {
		if err := s.Check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Each message names the value, and what is allowed.
func TestSettingsThatAreWrong(t *testing.T) {
	for want, s := range map[string]Network{
		`host-name "press_3" must be 1 to 63 letters`:                               {HostName: "press_3"},
		`time server "a b" must be a name or an address`:                            {TimeServers: []string{"a b"}},
		`card 1 needs either a name, such as name = "eth0"`:                         {Cards: []Card{{}}},
		`mac "52:54" must be six bytes`:                                             {Cards: []Card{{MAC: "52:54"}}},
		`card eth0 is listed twice`:                                                 {Cards: []Card{{Name: "eth0"}, {Name: "eth0"}}},
		`card name "../x" must have at most 15 characters`:                          {Cards: []Card{{Name: "../x"}}},
		`card eth0: mtu 100 must be from 1280 to 9216`:                              {Cards: []Card{{Name: "eth0", MTU: 100}}},
		`card eth0, vlan 4095: the id of a VLAN must be from 1 to 4094`:             {Cards: []Card{{Name: "eth0", VLANs: []VLAN{{ID: 4095}}}}},
		`card eth0, vlan 2 is listed twice`:                                         {Cards: []Card{{Name: "eth0", VLANs: []VLAN{{ID: 2}, {ID: 2}}}}},
		`write it as in "192.168.1.20/24"`:                                          card(Addressing{Addresses: []string{"192.168.1.20"}}),
		`address "192.168.1.300/24" must have the form`:                             card(Addressing{Addresses: []string{"192.168.1.300/24"}}),
		`address "192.168.1.0/24" is not a valid host address`:                      card(Addressing{Addresses: []string{"192.168.1.0/24"}}),
		`address "192.168.1.255/24" is not a valid host address`:                    card(Addressing{Addresses: []string{"192.168.1.255/24"}}),
		`address 10.0.0.1 is already used by card eth0`:                             card(Addressing{Addresses: []string{"10.0.0.1/8", "10.0.0.1/24"}}),
		`gateway "router" must be an address`:                                       card(Addressing{Gateways: []string{"router"}}),
		`gateway 192.168.2.1 must be in the subnet of one of the addresses`:         card(Addressing{Addresses: []string{"192.168.1.20/24"}, Gateways: []string{"192.168.2.1"}}),
		`gateway 10.0.0.3 is a second gateway`:                                      card(Addressing{Addresses: []string{"10.0.0.1/24"}, Gateways: []string{"10.0.0.2", "10.0.0.3"}}),
		`name server "dns.example" must be an address`:                              card(Addressing{NameServers: []string{"dns.example"}}),
		`4 name servers are listed, but at most 3 are allowed`:                      card(Addressing{NameServers: []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"}}),
		`search domain "-x" must be a domain name`:                                  card(Addressing{Search: []string{"-x"}}),
		`gateway 10.0.0.1 must be in the subnet of one of the addresses ["10.0.0.1`: card(Addressing{Addresses: []string{"10.0.0.1/24"}, Gateways: []string{"10.0.0.1"}}),
	} {
		if err := s.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v\nwant: %s", err, want)
		}
	}
}

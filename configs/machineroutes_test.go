package configs

import (
	"fmt"
	"strings"
	"testing"
)

func TestRoutesAndKernelOptions(t *testing.T) {
	const card, static = "[[network.card]]\nname = 'eth0'\n", "addresses = ['192.0.2.9/24']\n"
	for text, want := range map[string]string{
		"metric = 5\ndefault-route = false\nuplink-only = true\neee = false\noffloads = false": "<nil>",
		"routes = [{to = '10.0.0.0/8'}, {to = '2001:db8::1', via = 'fe80::1'}]":                "<nil>",
		"[kernel]\noptions = ['usb-storage.quirks=152d:0578:u', 'pcie_aspm=off']":              "<nil>",

		"metric = 0":                                              "from 1 to 999",
		"routes = [{to = '10.1.2.3/8'}]":                          "10.0.0.0/8",
		"routes = [{to = '0.0.0.0/0'}]":                           "with gateways",
		"routes = [{to = '10.0.0.0/8', via = 'fe80::1'}]":         "mixes",
		"routes = [{to = '10.0.0.1', gateway = '192.0.2.1'}]":     "routes.gateway",
		"routes = [{to = '10.0.0.1'}, {to = '10.0.0.1/32'}]":      "twice",
		static + "routes = [{to = '10.0.0.0/8'}]":                 "needs via",
		static + "routes = [{to = '10.0.0.1', via = '10.0.0.2'}]": "in the subnet",
		"[kernel]\noptions = ['a.b=1 init=/x']":                   "MODULE.PARAMETER=VALUE",
	} {
		s, err := ForMachine([]byte(card + text))
		if err == nil { // the machine stores this form
			_, err = ForMachine(s.WithoutAdmin)
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

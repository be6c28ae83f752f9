package configs

import (
	"bytes"
	"fmt"
	"net"
	"strings"

	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

// WithNetwork returns a machine's cairn.toml with other time servers, and with other addresses on
// the listed interfaces. It keeps all other settings, but not the comments.
func WithNetwork(file []byte, n status.Network) (string, error) {
	return editSettings(file, func(_ string, all map[string]any) {
		network, ok := takeKey(all, "network").(map[string]any)
		if !ok {
			network = map[string]any{}
		}
		all["network"] = network
		setList(network, "time-servers", n.TimeServers)
		cards := tablesOf(takeKey(network, "card"))
		for _, i := range n.Interfaces {
			card := cardOf(cards, i)
			if card == nil {
				card = map[string]any{"name": i.Name}
				cards = append(cards, card)
			}
			setList(card, "addresses", i.Addresses)
			setList(card, "gateways", i.Gateways)
			setList(card, "name-servers", i.NameServers)
			takeKey(card, "dhcp")
			if i.DHCP != (settings.Addressing{Addresses: i.Addresses}).UsesDHCP() {
				card["dhcp"] = i.DHCP
			}
		}
		setList(network, "card", cards)
	})
}

// cardOf returns the table that settings.Network.Of selects for an interface, or nil.
func cardOf(cards []map[string]any, i status.Interface) map[string]any {
	own, _ := net.ParseMAC(i.MAC) // a modem may have none
	for _, card := range cards {
		for key, value := range card {
			text, _ := value.(string)
			mac, err := net.ParseMAC(text)
			byName := strings.EqualFold(key, "name") && text == i.Name
			byMAC := strings.EqualFold(key, "mac") && err == nil && bytes.Equal(mac, own)
			if byName || byMAC {
				return card
			}
		}
	}
	return nil
}

// tablesOf returns an array of tables, for which the decoder uses another type if it is inline.
func tablesOf(value any) []map[string]any {
	tables, _ := value.([]map[string]any)
	inline, _ := value.([]any)
	for _, item := range inline {
		if table, ok := item.(map[string]any); ok {
			tables = append(tables, table)
		}
	}
	return tables
}

// takeKey removes a key, in any case, and returns its value.
func takeKey(table map[string]any, name string) (value any) {
	for key := range table {
		if strings.EqualFold(key, name) {
			value = table[key]
			delete(table, key)
		}
	}
	return value
}

// setList replaces a key's value. An empty list removes the key.
func setList[T any](table map[string]any, name string, list []T) {
	takeKey(table, name)
	if len(list) > 0 {
		table[name] = list
	}
}

// cardKeys maps keys that users write into [network] to the keys of [[network.card]] that they mean.
var cardKeys = map[string]string{
	"address": "addresses", "addresses": "addresses", "ip": "addresses", "ip-address": "addresses", "netmask": "addresses",
	"gateway": "gateways", "gateways": "gateways", "dns": "name-servers", "name-server": "name-servers", "name-servers": "name-servers",
	"dhcp": "dhcp", "mtu": "mtu",
}

// belongsInCard returns an error if an unknown key of [network] is a setting of an interface.
func belongsInCard(key string) error {
	name, inNetwork := strings.CutPrefix(strings.ToLower(key), "network.")
	if !inNetwork || cardKeys[name] == "" {
		return nil
	}
	return fmt.Errorf(`unknown setting %q; did you mean %q? Each interface has a table [[network.card]], with lines such as `+
		`name = "eth0" and addresses = ["192.168.1.20/24"]`, key, "network.card."+cardKeys[name])
}

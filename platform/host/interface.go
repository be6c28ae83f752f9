package host

import (
	"path"
	"strings"
)

// Card is a physical network interface. Bridges, tunnels and the loopback interface are excluded.
type Card struct {
	Name     string `json:"name"`   // such as eth0
	Driver   string `json:"driver"` // such as r8169
	Wireless bool   `json:"wireless,omitempty"`
	// Megabits is the negotiated link speed in Mbit/s. It is 0 without a cable, and for most
	// wireless interfaces.
	Megabits      int64 `json:"megabits,omitempty"`
	ReceiveQueues int   `json:"receive_queues"`
	SendQueues    int   `json:"send_queues"`
}

// Cards lists the physical network interfaces.
func (r Root) Cards() []Card {
	cards := []Card{}
	for _, name := range r.list("sys/class/net", "*") {
		at := path.Join("sys/class/net", name)
		if !r.exists(at, "device") {
			continue
		}
		cards = append(cards, Card{
			Name: name, Driver: r.fields("=", at, "device/uevent")["DRIVER"], Megabits: max(r.number(at, "speed"), 0),
			Wireless:      strings.Contains(r.text(at, "uevent"), "DEVTYPE=wlan"),
			ReceiveQueues: len(r.list(path.Join(at, "queues"), "rx-*")), SendQueues: len(r.list(path.Join(at, "queues"), "tx-*")),
		})
	}
	return cards
}

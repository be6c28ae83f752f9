package kmodule

import (
	"encoding/binary"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/u-root/u-root/pkg/dt"
)

// used matches the generic node names of the devices that an appliance uses.
var used = regexp.MustCompile(`^(mmc|sata|pcie|usb|hub|ethernet|ethernet-phy|mdio|watchdog|rtc|rng|io-domains|leds|.*fan)$`)

// supplierCells maps each property that lists other nodes to the property of such a node that says
// how many cells follow its phandle. Linux probes a device only after these suppliers
// (drivers/of/property.c, of_supplier_bindings).
var supplierCells = map[string]string{
	"clocks": "#clock-cells", "resets": "#reset-cells", "phys": "#phy-cells", "power-domains": "#power-domain-cells",
	"pwms": "#pwm-cells", "mboxes": "#mbox-cells", "iommus": "#iommu-cells", "interconnects": "#interconnect-cells",
	"dmas": "#dma-cells", "io-channels": "#io-channel-cells", "interrupts-extended": "#interrupt-cells", "msi-parent": "#msi-cells",
	"thermal-sensors": "#thermal-sensor-cells", "gpio": "#gpio-cells", "gpios": "#gpio-cells",
	"nvmem-cells": "", "phy-handle": "", "interrupt-parent": "", "extcon": "", "supply": "", "pinctrl-0": "",
}

// needed returns the enabled devices that an appliance uses, and all nodes that those depend on.
func needed(root *dt.Node) (all []*dt.Node) {
	parents, byHandle := map[*dt.Node]*dt.Node{}, map[uint32]*dt.Node{}
	var enabled []*dt.Node
	var collect func(n *dt.Node, on bool)
	collect = func(n *dt.Node, on bool) {
		if status := texts(n, "status"); len(status) > 0 && !strings.HasPrefix(status[0], "ok") {
			on = false
		}
		if on {
			enabled = append(enabled, n)
		}
		for _, handle := range cells(n, "phandle") {
			byHandle[handle] = n
		}
		for _, child := range n.Children {
			parents[child] = n
			collect(child, on)
		}
	}
	collect(root, true)

	var add func(n *dt.Node)
	add = func(n *dt.Node) {
		if n == root || slices.Contains(all, n) || !slices.Contains(enabled, n) {
			return
		}
		all = append(all, n)
		add(parents[n])
		for _, p := range n.Properties {
			count, ok := supplierCells[p.Name]
			if suffix := p.Name[strings.LastIndex(p.Name, "-")+1:]; !ok && (suffix == "supply" || strings.HasPrefix(suffix, "gpio")) {
				count, ok = supplierCells[suffix], !strings.HasSuffix(p.Name, "nr-gpios")
			}
			for list := cells(n, p.Name); ok && len(list) > 0; {
				skip := 1
				if supplier := byHandle[list[0]]; supplier != nil { // 0 is a placeholder
					add(supplier)
					skip += int(append(cells(supplier, count), 0)[0])
				}
				list = list[min(skip, len(list)):]
			}
		}
	}
	for _, n := range enabled {
		if used.MatchString(kind(n)) || slices.Contains(texts(n, "device_type"), "cpu") || len(cells(n, "thermal-sensors")) > 0 {
			add(n)
		}
	}
	return all
}

// kind returns a node's name without its address.
func kind(n *dt.Node) string {
	name, _, _ := strings.Cut(n.Name, "@")
	return name
}

func texts(n *dt.Node, property string) []string {
	if p, ok := n.LookProperty(property); ok {
		return strings.FieldsFunc(string(p.Value), func(c rune) bool { return c == 0 })
	}
	return nil
}

func cells(n *dt.Node, property string) (all []uint32) {
	if p, ok := n.LookProperty(property); ok {
		for b := p.Value; len(b) >= 4; b = b[4:] {
			all = append(all, binary.BigEndian.Uint32(b))
		}
	}
	return all
}

func TestNeededFollowsSuppliers(t *testing.T) {
	node := func(name string, properties ...dt.Property) *dt.Node {
		return dt.NewNode(name, dt.WithProperty(properties...))
	}
	handle := func(n uint32) dt.Property { return dt.PropertyU32("phandle", n) }
	root := dt.NewNode("", dt.WithChildren(
		// The clock's argument, 4, is not a reference to the GPU.
		node("mmc@1", dt.PropertyU32Array("clocks", []uint32{1, 4}), dt.PropertyU32("vmmc-supply", 2)),
		node("clock", handle(1), dt.PropertyU32("#clock-cells", 1)),
		dt.NewNode("i2c@2", dt.WithChildren(node("regulator", handle(2), dt.PropertyU32("enable-gpios", 3)))),
		node("gpio@3", handle(3)),
		node("gpu@4", handle(4)),
		node("ethernet@5", dt.PropertyString("status", "disabled"), dt.PropertyU32("clocks", 4)),
	))
	var got []string
	for _, n := range needed(root) {
		got = append(got, n.Name)
	}
	if want := []string{"mmc@1", "clock", "regulator", "i2c@2", "gpio@3"}; !slices.Equal(got, want) {
		t.Errorf("needed %v, want %v", got, want)
	}
}

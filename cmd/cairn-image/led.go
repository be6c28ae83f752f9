package main

import (
	"bytes"

	"github.com/u-root/u-root/pkg/dt"
)

// The green LED of a Raspberry Pi 5 is on the always-on GPIO controller, and is lit when its line is
// low (led-act in Raspberry Pi's bcm2712-rpi-5-b.dts).
const (
	ledController = "gpio@7d517c00"
	ledLine       = 9
	activeLow     = 1
)

// withActivityLED adds the status LED to a device tree of the Pi 5, unless Linux describes LEDs itself
// or lacks the controller.
func withActivityLED(tree []byte) ([]byte, error) {
	t, err := dt.ReadFDT(bytes.NewReader(tree))
	if err != nil {
		return nil, err
	}
	_, described := t.RootNode.LookupChildByName("leds")
	controller, found := t.NodeByName(ledController)
	if described || !found {
		return tree, nil
	}
	property, found := controller.LookProperty("phandle")
	if !found {
		return tree, nil
	}
	phandle, err := property.AsU32()
	if err != nil {
		return nil, err
	}
	led := dt.NewNode("led-act", dt.WithProperty(
		dt.PropertyString("label", "ACT"), dt.PropertyU32Array("gpios", []uint32{phandle, ledLine, activeLow})))
	t.RootNode.Children = append(t.RootNode.Children,
		dt.NewNode("leds", dt.WithProperty(dt.PropertyString("compatible", "gpio-leds")), dt.WithChildren(led)))
	var out bytes.Buffer
	_, err = t.Write(&out)
	return out.Bytes(), err
}

package main

import (
	"bytes"
	"fmt"
	"path"

	"github.com/u-root/u-root/pkg/dt"
)

// The Raspberry Pi 5 is made with two steppings of its chip, C and D0. Linux has a device tree for
// each, and crashes with the wrong one.
const (
	pi5Tree   = "bcm2712-rpi-5-b.dtb"
	pi5D0Tree = "bcm2712-d-rpi-5-b.dtb"
)

// overlaysReadme is the file overlays/README. The firmware looks for overlays below os_prefix only
// if that file exists.
const overlaysReadme = "Device tree overlays. The firmware ignores this directory without this file.\n"

// clockChips lists the real-time clocks that plug onto the header of a Pi 3 or 4.
var clockChips = []struct {
	vendor, name string
	address      uint32 // on the I2C bus
}{{"dallas", "ds1307", 0x68}, {"maxim", "ds3231", 0x68}, {"nxp", "pcf8523", 0x68}, {"nxp", "pcf8563", 0x51}, {"nxp", "pcf85063", 0x51}}

// headerBus is the I2C controller of the header's pins 3 and 5 on a Pi 3 or 4.
const headerBus = "/soc/i2c@7e804000"

// raspberryOverlays returns the files of the directory "overlays". Raspberry Pi's own overlays do
// not apply to Linux's device trees, so the image has its own:
//
//   - rtc-CHIP adds a real-time clock, if config.txt requests it.
//   - bcm2712d0 turns pi5Tree into pi5D0Tree. The firmware loads pi5Tree on both steppings, and
//     applies the overlay of this name on D0 (github.com/raspberrypi/firmware/issues/2018).
func raspberryOverlays(trees map[string][]byte) (map[string][]byte, error) {
	overlays := map[string][]fragment{}
	for _, chip := range clockChips {
		clock := dt.NewNode(fmt.Sprintf("rtc@%x", chip.address), dt.WithProperty(
			dt.PropertyString("compatible", chip.vendor+","+chip.name), dt.PropertyU32("reg", chip.address)))
		overlays["rtc-"+chip.name] = []fragment{{headerBus, []dt.Property{dt.PropertyString("status", "okay")}, []*dt.Node{clock}}}
	}
	if trees[pi5D0Tree] != nil {
		var roots [2]*dt.Node
		for i, name := range []string{pi5Tree, pi5D0Tree} {
			t, err := dt.ReadFDT(bytes.NewReader(trees[name]))
			if err != nil {
				return nil, fmt.Errorf("device tree %s: %w", name, err)
			}
			roots[i] = t.RootNode
		}
		changes, err := difference("/", roots[0], roots[1])
		if err != nil {
			return nil, fmt.Errorf("no overlay can turn %s into %s: %w", pi5Tree, pi5D0Tree, err)
		}
		overlays["bcm2712d0"] = changes
	}
	files := map[string][]byte{"README": []byte(overlaysReadme)}
	for name, fragments := range overlays {
		body, err := encodeOverlay(fragments)
		if err != nil {
			return nil, fmt.Errorf("overlay %s: %w", name, err)
		}
		files[name+".dtbo"] = body
	}
	return files, nil
}

// fragment is what an overlay sets in, or adds to, one node of a device tree.
type fragment struct {
	target     string // the node's path
	properties []dt.Property
	children   []*dt.Node
}

// difference returns the fragments that turn the node from, whose path is at, into the node to. It
// fails for what an overlay cannot do: removing something, or assigning a phandle, which the
// firmware would renumber.
func difference(at string, from, to *dt.Node) ([]fragment, error) {
	for _, p := range from.Properties {
		if _, ok := to.LookProperty(p.Name); !ok {
			return nil, fmt.Errorf("%s loses the property %s", at, p.Name)
		}
	}
	for _, child := range from.Children {
		if _, ok := to.LookupChildByName(child.Name); !ok {
			return nil, fmt.Errorf("%s loses the node %s", at, child.Name)
		}
	}
	own := fragment{target: at}
	for _, p := range to.Properties {
		if old, ok := from.LookProperty(p.Name); ok && bytes.Equal(old.Value, p.Value) {
			continue
		}
		if p.Name == "phandle" {
			return nil, fmt.Errorf("%s gets a new phandle", at)
		}
		own.properties = append(own.properties, p)
	}
	var below []fragment
	for _, child := range to.Children {
		old, ok := from.LookupChildByName(child.Name)
		if !ok {
			own.children, old = append(own.children, dt.NewNode(child.Name)), dt.NewNode(child.Name)
		}
		more, err := difference(path.Join(at, child.Name), old, child)
		if err != nil {
			return nil, err
		}
		below = append(below, more...)
	}
	if len(own.properties)+len(own.children) == 0 {
		return below, nil
	}
	return append([]fragment{own}, below...), nil
}

// encodeOverlay returns a .dtbo file (Linux's Documentation/devicetree/overlay-notes.rst).
func encodeOverlay(fragments []fragment) ([]byte, error) {
	root := dt.NewNode("")
	for i, f := range fragments {
		root.Children = append(root.Children, dt.NewNode(fmt.Sprintf("fragment@%d", i),
			dt.WithProperty(dt.PropertyString("target-path", f.target)),
			dt.WithChildren(dt.NewNode("__overlay__", dt.WithProperty(f.properties...), dt.WithChildren(f.children...)))))
	}
	var out bytes.Buffer
	_, err := (&dt.FDT{Header: dt.Header{Magic: dt.Magic, Version: 17, LastCompVersion: 16}, RootNode: root}).Write(&out)
	return out.Bytes(), err
}

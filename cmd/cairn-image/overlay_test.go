package main

import (
	"reflect"
	"strings"
	"testing"

	"github.com/u-root/u-root/pkg/dt"
)

// The hardware suite applies the overlays to Debian's device trees with libfdt.
func TestDifference(t *testing.T) {
	tree := func(children ...*dt.Node) *dt.Node {
		return dt.NewNode("", dt.WithChildren(dt.NewNode("soc", dt.WithChildren(children...))))
	}
	pins := func(properties ...dt.Property) *dt.Node { return dt.NewNode("pins@1", dt.WithProperty(properties...)) }
	c0, d0, handle := dt.PropertyString("compatible", "c0"), dt.PropertyString("compatible", "d0"), dt.PropertyU32("phandle", 1)
	from := tree(pins(c0, handle))

	got, err := difference("/", from, tree(pins(d0, handle), dt.NewNode("led", dt.WithProperty(c0))))
	want := []fragment{{"/soc", nil, []*dt.Node{dt.NewNode("led")}}, {"/soc/pins@1", []dt.Property{d0}, nil}, {"/soc/led", []dt.Property{c0}, nil}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("fragments %v, %v, want %v", got, err, want)
	}
	for want, to := range map[string]*dt.Node{
		"/soc loses the node pins@1":                tree(),
		"/soc/pins@1 loses the property compatible": tree(pins(handle)),
		"/soc/pins@1 gets a new phandle":            tree(pins(c0, dt.PropertyU32("phandle", 2))),
	} {
		if _, err := difference("/", from, to); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

package configs

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/base/spelling"
)

// unknownSetting is like unknown for a node's setting. It never suggests box, the old name of node.
func unknownSetting(name string) error {
	return unknown("setting", name, slices.DeleteFunc(Names(), func(known string) bool { return known == "box" }))
}

// unknown returns the error for an unknown name. It suggests the closest known name.
func unknown(what, name string, known []string) error {
	best := spelling.Closest(name, known, len(name)/2+2)
	if best == "" {
		return fmt.Errorf("unknown %s %q; valid names are %s", what, name, strings.Join(known, ", "))
	}
	return fmt.Errorf("unknown %s %q; did you mean %q?", what, name, best)
}

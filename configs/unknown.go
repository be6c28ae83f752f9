package configs

import (
	"fmt"
	"strings"

	"cairn/engine/api/spelling"
)

// unknown returns the error for an unknown name. It suggests the closest known name.
func unknown(what, name string, known []string) error {
	best := spelling.Closest(name, known, len(name)/2+2)
	if best == "" {
		return fmt.Errorf("unknown %s %q; valid names are %s", what, name, strings.Join(known, ", "))
	}
	return fmt.Errorf("unknown %s %q; did you mean %q?", what, name, best)
}

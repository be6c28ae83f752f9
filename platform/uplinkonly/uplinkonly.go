// Package uplinkonly identifies the network interfaces that accept no connections. The disk image marks
// them, so that the node neither advertises their addresses nor puts a floating address on them.
package uplinkonly

import (
	"os"
	"strings"
)

// Alias is the mark: the interface's description, as set by `ip link set NAME alias`.
const Alias = "cairn-uplink-only"

// Is reports whether the interface with that name has the mark.
func Is(name string) bool {
	text, _ := os.ReadFile("/sys/class/net/" + name + "/ifalias") // only Linux has the file
	return strings.TrimSpace(string(text)) == Alias
}

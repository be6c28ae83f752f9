package doctor

import (
	"slices"
	"testing"
)

func TestDevicesWithoutADriverAreNoted(t *testing.T) {
	const problem = "the image has no driver for the Ethernet controller 1f0a:6801 at PCI 0000:01:00.0"
	if found := Diagnose(&Facts{Devices: []string{problem}}); !slices.Contains(found, Finding{Note, problem}) {
		t.Errorf("findings %v", found)
	}
}

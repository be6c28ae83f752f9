package doctor

import (
	"slices"
	"testing"
)

func TestDevicesWithoutADriverAreNoted(t *testing.T) {
	const problem = "the image has no driver for the Ethernet controller 1f0a:6801 at PCI 0000:01:00.0"
	if found := Diagnose(&Facts{Node: 2, Devices: []string{problem}}); !slices.Contains(found, Finding{Grade: Note, Text: problem, Code: "device-unsupported", Subject: "node/2"}) {
		t.Errorf("findings %v", found)
	}
}

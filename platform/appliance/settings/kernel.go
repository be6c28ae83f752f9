package settings

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// optionsBytesMax keeps the cmdline.txt of a Raspberry Pi within one sector.
const optionsBytesMax = 256

// Kernel holds the settings of the Linux kernel.
type Kernel struct {
	// Options are driver options as on the kernel's command line. They apply from the next boot.
	Options []string `toml:"options"`
}

// driverOption excludes options such as init= and mem=, with which neither A/B slot would boot.
var driverOption = regexp.MustCompile(`^([\w-]+\.[\w-]+|pci|pcie_aspm|pcie_port_pm)=[!#-~]+$`)

func (k Kernel) check() error {
	var errs []error
	for _, option := range k.Options {
		if !driverOption.MatchString(option) {
			errs = append(errs, fmt.Errorf("kernel option %q must have the form MODULE.PARAMETER=VALUE without "+
				`spaces, such as "usb-storage.quirks=152d:0578:u", or set pci, pcie_aspm or pcie_port_pm`, option))
		}
	}
	if n := len(strings.Join(k.Options, " ")); n > optionsBytesMax {
		errs = append(errs, fmt.Errorf("the kernel options have %d bytes, but at most %d are allowed", n, optionsBytesMax))
	}
	return errors.Join(errs...)
}

package settings

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// AutoDisk stands for the machine's only blank internal disk.
const AutoDisk = "auto"

// Disks is the table [disks]. It names disks by serial number, or as AutoDisk.
type Disks struct {
	// Install is the disk to which the machine moves its system.
	Install string `toml:"install"`
	// Data is the disk on which the machine keeps its data.
	Data string `toml:"data"`
	// Erase lists the erase codes of those disks, if they are not blank.
	Erase []string `toml:"erase"`
}

func (d Disks) check() error {
	var errs []error
	for _, key := range [][2]string{{"install", d.Install}, {"data", d.Data}} {
		if isDeviceName(strings.TrimSpace(key[1])) {
			errs = append(errs, fmt.Errorf("disks.%s: %q is a device name, which can change at any boot: use the disk's serial number, or %q", key[0], key[1], AutoDisk))
		}
	}
	install, data := strings.TrimSpace(d.Install), strings.TrimSpace(d.Data)
	if install != "" && strings.EqualFold(install, data) {
		errs = append(errs, fmt.Errorf("disks.install and disks.data are both %q: install alone moves the system and the data to one disk", install))
	}
	if install == "" && data == "" && len(d.Erase) > 0 {
		errs = append(errs, errors.New("disks.erase has no effect unless disks.install or disks.data names the disk"))
	}
	return errors.Join(errs...)
}

// isDeviceName reports whether a text is one of Linux's names for a disk or a partition, such as sda,
// sda1 or nvme0n1.
func isDeviceName(name string) bool {
	return regexp.MustCompile(`^(/dev/.*|(sd|vd|xvd)[a-z]{1,2}\d?|nvme\d+n\d+(p\d+)?|mmcblk\d+(p\d+)?)$`).MatchString(name)
}

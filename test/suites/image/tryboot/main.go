// Command tryboot is the only program of a virtual Raspberry Pi. It asks the firmware to try another
// version, says on the kernel's log how that went, and ends: the kernel panics then.
package main

import (
	"fmt"
	"os"
	"syscall"

	"cairn/platform/appliance/raspberry"
)

func main() {
	for dir, kind := range map[string]string{"/proc": "proc", "/sys": "sysfs", "/dev": "devtmpfs"} {
		if err := os.Mkdir(dir, 0o755); err != nil && !os.IsExist(err) {
			panic(err)
		}
		if err := syscall.Mount(kind, dir, kind, 0, ""); err != nil {
			panic(err)
		}
	}
	result := "asked"
	if err := raspberry.SetTryboot(); err != nil {
		result = err.Error()
	}
	if err := os.WriteFile("/dev/kmsg", fmt.Appendf(nil, "<4>tryboot: %s\n", result), 0); err != nil {
		panic(err)
	}
}

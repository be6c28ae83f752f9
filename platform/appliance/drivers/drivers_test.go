package drivers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestUnbound(t *testing.T) {
	sys := fstest.MapFS{"bus/platform/devices/3f300000.mmc/of_node/wifi@1/name": {}}
	for device, uevent := range map[string]string{
		"pci/0000:00:02.0":           "PCI_CLASS=30000 PCI_ID=8086:46D1", // graphics
		"pci/0000:00:0d.2":           "PCI_CLASS=C0340 PCI_ID=8086:463E", // USB4
		"pci/0000:00:14.0":           "PCI_CLASS=C0330 PCI_ID=8086:54ED",
		"pci/0000:00:17.0":           "DRIVER=ahci PCI_CLASS=10601 PCI_ID=8086:54D3",
		"pci/0000:01:00.0":           "PCI_CLASS=20000 PCI_ID=1F0A:6801",
		"pci/0000:02:00.0":           "PCI_CLASS=28000 PCI_ID=10EC:C821",
		"pci/0000:03:00.0":           "PCI_CLASS=10400 PCI_ID=9005:028D",
		"usb/1-1":                    "DRIVER=usb PRODUCT=fe6/9700/101",
		"usb/1-1:1.0":                "PRODUCT=fe6/9700/101 INTERFACE=255/0/0",
		"usb/1-1:1.1":                "PRODUCT=fe6/9700/101 INTERFACE=255/0/0",
		"usb/1-2:1.0":                "PRODUCT=46d/c52b/1 INTERFACE=255/0/0", // part of a keyboard
		"usb/1-2:1.1":                "DRIVER=usbhid PRODUCT=46d/c52b/1 INTERFACE=3/1/1",
		"usb/1-3:1.0":                "PRODUCT=8087/26/2 INTERFACE=224/1/1", // Bluetooth
		"platform/30be0000.ethernet": "OF_NAME=ethernet OF_COMPATIBLE_0=fsl,imx8mp-fec",
		"platform/3f300000.mmc":      "OF_NAME=mmc OF_COMPATIBLE_0=brcm,bcm2835-sdhci",
		"platform/fe340000.mmc":      "DRIVER=sdhci-iproc OF_NAME=mmc OF_COMPATIBLE_0=brcm,bcm2711-emmc2",
		"platform/fef00700.hdmi":     "OF_NAME=hdmi OF_COMPATIBLE_0=brcm,bcm2711-hdmi0",
	} {
		sys["bus/"+strings.Replace(device, "/", "/devices/", 1)+"/uevent"] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(uevent, " ", "\n") + "\n")}
	}
	var got []string
	for _, d := range Unbound(sys) {
		got = append(got, d.String())
	}
	want := []string{
		"USB controller 8086:54ed at PCI 0000:00:14.0",
		"Ethernet controller 1f0a:6801 at PCI 0000:01:00.0",
		"wireless network controller 10ec:c821 at PCI 0000:02:00.0",
		"storage controller 9005:028d at PCI 0000:03:00.0",
		"device 0fe6:9700 at USB 1-1",
		"Ethernet controller fsl,imx8mp-fec at 30be0000.ethernet",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestMissingFirmware(t *testing.T) {
	const failed = "r8169 0000:01:00.0: Direct firmware load for rtl_nic/rtl8127a-2.fw failed with error -2"
	// The kernel also logs a failure for the uncompressed name of each file that it then finds.
	log := fmt.Sprintf(`[    2.100000] e100 0000:00:03.0: firmware: failed to load e100/d101m_ucode.bin (-2)
[    2.200000] %[1]s
[    9.300000] %[1]s
[   10.000000] time=2026-01-01T00:00:00Z level=WARN msg="unknown client" id="] a b: Direct firmware load for c failed with error -2"
`, failed)
	if got, want := MissingFirmware(log), []Firmware{{"r8169", "0000:01:00.0", "rtl_nic/rtl8127a-2.fw"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

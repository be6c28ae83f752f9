package machine

// board is a kind of machine.
type board struct {
	qemu       []string
	disk, card string // devices
	firmware   string
	variables  string // of the firmware, to begin with; none where it keeps none
}

// usbDisk is qemu's name for the disk of the board usb-pc.
const usbDisk = "stick"

var boards = map[string]board{
	"amd64": {
		qemu: []string{"qemu-system-x86_64", "-accel", "tcg,thread=multi", "-M", "q35", "-cpu", "max,la57=off"},
		disk: "virtio-blk-pci", card: "virtio-net-pci",
		firmware: "/usr/share/OVMF/OVMF_CODE_4M.fd", variables: "/usr/share/OVMF/OVMF_VARS_4M.fd",
	},
	// An older chipset, which has no watchdog, with the disk on USB.
	"usb-pc": {
		qemu: []string{"qemu-system-x86_64", "-accel", "tcg,thread=multi", "-M", "pc", "-cpu", "max,la57=off", "-device", "qemu-xhci"},
		disk: "usb-storage,port=1,bootindex=0,id=" + usbDisk, card: "virtio-net-pci",
		firmware: "/usr/share/OVMF/OVMF_CODE_4M.fd", variables: "/usr/share/OVMF/OVMF_VARS_4M.fd",
	},
	"arm64": {
		qemu: []string{"qemu-system-aarch64", "-accel", "tcg,thread=multi", "-M", "virt", "-cpu", "cortex-a57"},
		disk: "virtio-blk-pci", card: "virtio-net-pci",
		firmware: "/usr/share/qemu-efi-aarch64/QEMU_EFI.fd",
	},
	"armv7": {
		qemu: []string{"qemu-system-arm", "-accel", "tcg,thread=multi", "-M", "virt,highmem=off", "-cpu", "cortex-a15"},
		disk: "virtio-blk-device", card: "virtio-net-device",
	},
}

package kmodule

import (
	"slices"
	"strings"
)

// group is a set of modules that an image includes for the same purpose. Each module must exist,
// loadable or built in, in the kernels of all of the group's architectures. A module whose
// name ends in * must exist only in kernels after Debian's stable one, stableSeries. One whose name
// ends in ! must exist only in that stable kernel.
type group struct {
	arches  string // Debian architecture names; empty means all
	modules string
}

// stableSeries begins the release of Debian 13's stable kernel.
const stableSeries = "6.12."

// groups lists the hardware and features that an image supports. Wi-Fi is not supported, because it
// needs non-free firmware and a second program besides cairn. Screens need no module, because efifb
// and simplefb are built into Debian's kernels.
var groups = []group{
	// File systems: the data partition, the boot partition with its two character sets, and the EFI
	// variable that identifies the booted file.
	{"", "ext4 vfat nls_ascii nls_cp437 efivarfs"},

	// Disks: SATA, NVMe, SD and eMMC, USB, and virtual disks.
	{"", "ahci sd_mod nvme mmc_block sdhci_pci usb_storage uas virtio_blk virtio_scsi virtio_pci virtio_mmio"},
	{"amd64", "ata_piix rtsx_pci_sdmmc rtsx_usb_sdmmc vmw_pvscsi"},
	{"amd64 arm64", "sdhci_acpi"},
	{"arm64 armhf", "ahci_platform"},
	// NVMe behind Intel's Volume Management Device, and UFS.
	{"amd64", "vmd ufshcd_pci"},
	// SAS and RAID controllers. Hypervisors emulate the older LSI controllers.
	{"amd64", "mptspi mptsas sym53c8xx hpsa"},
	{"amd64 arm64", "mpt3sas mpi3mr megaraid_sas smartpqi"},

	// Hyper-V and Azure, Xen, Amazon EC2, and Google Compute Engine.
	{"amd64 arm64", "hv_vmbus hv_storvsc hv_netvsc hv_utils hyperv_keyboard pci_hyperv xen_blkfront xen_netfront ena gve"},

	// USB host controllers, for disks, network adapters and keyboards.
	{"", "xhci_pci xhci_pci_renesas ehci_pci ohci_pci"},
	{"amd64", "uhci_hcd"},
	{"arm64 armhf", "xhci_plat_hcd ehci_platform ohci_platform"},

	// Ethernet interfaces of PCs, single-board computers and virtual machines.
	{"", "virtio_net e1000 e1000e igb igc ixgbe r8169 8139too 8139cp tg3 atlantic alx atl1c sky2 jme"},
	{"amd64", "e100 pcnet32 forcedeth dwmac_intel dwmac_motorcomm*"},
	{"amd64 arm64", "vmxnet3 lan743x"},
	// Ethernet interfaces of servers, and their virtual functions.
	{"amd64 arm64", "i40e ice iavf igbvf ixgbevf bnx2 bnxt_en mlx5_core"},
	// USB network adapters.
	{"", "r8152 r8153_ecm asix ax88179_178a aqc111 cdc_ether cdc_ncm smsc75xx smsc95xx lan78xx"},
	// USB modems and phones that do not use one of the above.
	{"", "rndis_host cdc_eem"},
	// VLANs, the list of connections for failover, and the packet filter of uplink-only interfaces.
	{"", "8021q tcp_diag udp_diag sch_ingress cls_bpf"},

	// The log of a kernel panic, in UEFI variables.
	{"amd64 arm64", "efi_pstore"},

	// Watchdogs. A PC's iTCO watchdog is discovered through its bus controllers. softdog is for
	// machines without a hardware watchdog.
	{"", "softdog"},
	{"amd64 arm64", "i6300esb wdat_wdt"},
	{"amd64", "iTCO_wdt lpc_ich i2c_i801 sp5100_tco"},
	{"arm64", "sbsa_gwdt"},

	// An encrypted data partition: AES-XTS and Adiantum. The drivers of most TPMs are built in.
	{"", "dm_crypt xts adiantum nhpoly1305! chacha_generic! chacha*"},
	{"amd64", "aesni_intel chacha_x86_64! nhpoly1305_sse2!"},
	{"arm64", "aes_ce_blk chacha_neon! nhpoly1305_neon!"},

	// Compressed swap in memory.
	{"", "zram"},

	// The power button and keyboards. The PS/2 keyboard driver is built into the kernel.
	{"", "evdev usbhid hid_generic"},
	{"amd64 arm64", "button"},
	{"arm64 armhf", "gpio_keys"},

	// Entropy sources. A PC needs no driver for the random number generator in its CPU.
	{"", "virtio_rng"},
	{"arm64 armhf", "arm_smccc_trng"},

	// Thermal management and CPU frequency scaling. Without them, a fanless machine overheats or
	// stays slow.
	{"amd64", "thermal fan coretemp x86_pkg_temp_thermal k10temp acpi_cpufreq"},
	{"arm64 armhf", "cpufreq_dt"},

	// Raspberry Pi 2 to 4: SD card, USB, network, watchdog, entropy, thermal management, CPU
	// frequency, LED, and the I2C bus for add-on real-time clocks.
	{"arm64 armhf", "bcm2835 sdhci_iproc reset_raspberrypi dwc2 phy_generic bcm2835_wdt bcm2835_rng iproc_rng200 bcm2835_thermal raspberrypi_cpufreq leds_gpio ledtrig_timer i2c_bcm2835 rtc_pcf8523 gpio_regulator fixed"},
	{"arm64", "genet mdio_bcm_unimac bcm2711_thermal i2c_mux_pinctrl"},
	// Raspberry Pi 5. Its network and USB ports are on the RP1, a PCIe device.
	{"arm64", "sdhci_brcmstb* gpio_brcmstb* pinctrl_brcmstb_bcm2712* irq_bcm2712_mip* rp1_pci* clk_rp1* pinctrl_rp1* macb"},

	// Other ARM boards: SD card and eMMC, SATA, PCIe, USB, network, power, watchdog, entropy, CPU
	// frequency, thermal management and real-time clock. docs/reference/hardware.md lists the boards whose
	// device trees are checked against this list. First the parts that several vendors use:
	{"arm64", "dwc3 dwc3_of_simple onboard_usb_dev ahci_dwc dw_wdt pl330 pwm_fan gpio_fan pwm_regulator"},
	// Rockchip
	{"arm64", "dw_mmc_rockchip sdhci_of_arasan sdhci_of_dwcmshc phy_rockchip_emmc phy_rockchip_inno_usb2 phy_rockchip_naneng_combphy phy_rockchip_typec phy_rockchip_usbdp phy_rockchip_pcie phy_rockchip_snps_pcie3"},
	{"arm64", "dwmac_rk gpio_rockchip i2c_rk3x spi_rockchip rk808_regulator fan53555 pwm_rockchip io_domain rockchip_rng rockchip_thermal rtc_hym8563"},
	// Allwinner
	{"arm64", "sunxi_mmc sunxi phy_sun4i_usb dwmac_sun8i axp20x_rsb axp20x_i2c axp20x_regulator i2c_mv64xxx sun6i_dma sunxi_wdt sun8i_thermal nvmem_sunxi_sid sun50i_cpufreq_nvmem"},
	// Amlogic
	{"arm64", "meson_gx_mmc dwc3_meson_g12a dwmac_meson8b mdio_mux_meson_g12a mdio_mux_meson_gxl i2c_meson pwm_meson meson_gxbb_wdt meson_rng rtc_meson_vrtc platform_mhu arm_scpi clk_scpi scpi_cpufreq scpi_hwmon"},
	// NXP i.MX 8M
	{"arm64", "sdhci_esdhc_imx ci_hdrc_imx dwc3_imx8mp phy_fsl_imx8mq_usb phy_fsl_imx8m_pcie fec dwmac_imx i2c_imx imx2_wdt imx_bus reset_imx7 nvmem_imx_ocotp pca9450_regulator rohm_bd718x7 bd718x7_regulator imx_cpufreq_dt"},
}

// onDemand lists dependencies between kernel modules that the modules do not declare. When a module
// named by a key starts, the kernel asks modprobe to load the modules in the corresponding value.
// The image has no modprobe, so PID 1 loads them in advance. Most are Ethernet PHY drivers.
var onDemand = map[string][]string{
	"vfat":            {"nls_cp437", "nls_ascii"}, // FAT_DEFAULT_CODEPAGE and _IOCHARSET of Debian's kernels
	"asix":            {"ax88796b"},
	"dwmac_imx":       {"realtek", "micrel", "dp83867"},
	"dwmac_intel":     {"marvell", "marvell10g", "dp83867"},
	"dwmac_meson8b":   {"realtek", "meson_gxl"},
	"dwmac_motorcomm": {"motorcomm"},
	"fec":             {"realtek", "micrel", "at803x", "dp83867"},
	"macb":            {"broadcom"},
	"dwmac_rk":        {"realtek", "motorcomm"},
	"dwmac_sun8i":     {"realtek", "motorcomm"},
	"genet":           {"broadcom", "bcm7xxx"},
	"lan78xx":         {"microchip"},
	"smsc95xx":        {"smsc"},
	"tg3":             {"broadcom"},
}

// Listed is ListedFor with Debian's stable kernel.
func Listed(arch string) []string { return ListedFor(arch, stableSeries) }

// ListedFor returns the names of the modules that an image must include, given its architecture and
// its kernel's release.
func ListedFor(arch, release string) []string {
	var names []string
	foreign := "!"
	if strings.HasPrefix(release, stableSeries) {
		foreign = "*"
	}
	for _, g := range groups {
		if g.arches != "" && !slices.Contains(strings.Fields(g.arches), arch) {
			continue
		}
		for name := range strings.FieldsSeq(g.modules) {
			if !strings.HasSuffix(name, foreign) {
				names = append(names, strings.TrimRight(name, "*!"))
			}
		}
	}
	return names
}

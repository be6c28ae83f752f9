package host

import (
	"os"
	"runtime"
	"strconv"
	"strings"
)

// Machine is the hardware description that cairn reads from the kernel. Unknown fields are empty.
type Machine struct {
	Board string `json:"board"` // such as "Raspberry Pi 4 Model B Rev 1.4"
	// Container is the container runtime, such as docker, podman, lxc or systemd-nspawn, or empty
	// outside a container. Most host settings cannot be changed from inside a container.
	Container string `json:"container,omitempty"`
	// Hypervisor is the hypervisor's name, such as kvm, xen or vmware. It is empty on bare metal.
	Hypervisor string `json:"hypervisor,omitempty"`
	CPU        CPU    `json:"cpu"`
	Memory     Memory `json:"memory"`
	Disks      []Disk `json:"disks"`
	Cards      []Card `json:"network_cards"`
	Heat       []Heat `json:"heat"`
	Power      Power  `json:"power"`
	Kernel     string `json:"kernel"` // release, such as 6.12.47+rpt-rpi-v8
}

// CPU describes the machine's CPUs.
type CPU struct {
	Model        string `json:"model"`
	Count        int    `json:"count"`        // online CPUs
	Architecture string `json:"architecture"` // the kernel's, such as x86_64, aarch64 or armv6l
}

// Machine reads the whole description. It takes a few milliseconds and runs no programs.
func (r Root) Machine() Machine {
	return Machine{
		Board: r.board(), Container: r.container(), Hypervisor: r.hypervisor(), Kernel: r.text("proc/sys/kernel/osrelease"),
		CPU: r.cpu(), Memory: r.memory(), Disks: r.Disks(), Cards: r.Cards(), Heat: r.Heat(), Power: r.Power(),
	}
}

// board returns the model name from the device tree or, on a PC, from the DMI tables.
func (r Root) board() string {
	if model := r.label("sys/firmware/devicetree/base/model"); model != "" {
		return model
	}
	for _, names := range [][2]string{{"sys_vendor", "product_name"}, {"board_vendor", "board_name"}} {
		vendor := r.firmware(names[0])
		name := r.firmware(names[1])
		if name != "" {
			return strings.TrimSpace(strings.TrimPrefix(vendor+" ", name+" ") + name)
		}
	}
	return ""
}

// unset lists the placeholders that board makers leave in DMI fields that the vendor should fill
// in.
var unset = []string{"to be filled by o.e.m.", "default string", "system manufacturer", "system product name", "not applicable", "not specified", "o.e.m.", "oem", "none", "n/a", "unknown"}

func (r Root) firmware(field string) string {
	text := r.label("sys/class/dmi/id", field)
	for _, u := range unset {
		if strings.EqualFold(text, u) {
			return ""
		}
	}
	return text
}

// container detects the container runtime from its marker files and environment variables.
func (r Root) container() string {
	if name := r.text("run/systemd/container"); name != "" {
		return name
	}
	for variable := range strings.SplitSeq(r.text("proc/1/environ"), "\x00") { // readable only by root
		if name, ok := strings.CutPrefix(variable, "container="); ok && name != "" {
			return name
		}
	}
	switch {
	case r.exists("run/.containerenv"):
		return "podman"
	case r.exists(".dockerenv"):
		return "docker"
	case r.exists("var/run/secrets/kubernetes.io"), r == This && os.Getenv("KUBERNETES_SERVICE_HOST") != "":
		return "kubernetes"
	}
	groups := r.text("proc/1/cgroup")
	for _, name := range []string{"docker", "kubepods", "lxc"} {
		if strings.Contains(groups, "/"+name) {
			return name
		}
	}
	return ""
}

// hypervisors maps a prefix of the DMI vendor and product name to the hypervisor that sets it.
var hypervisors = []struct{ vendor, name string }{
	{"QEMU", "kvm"}, {"KVM", "kvm"}, {"Red Hat KVM", "kvm"}, {"OpenStack", "kvm"}, {"Google Google Compute Engine", "kvm"}, {"DigitalOcean", "kvm"}, {"Hetzner vServer", "kvm"},
	{"VMware", "vmware"}, {"innotek GmbH", "virtualbox"}, {"Microsoft Corporation Virtual Machine", "hyper-v"}, {"Xen", "xen"}, {"Parallels", "parallels"}, {"Apple Inc. Apple Virtualization", "apple"},
}

func (r Root) hypervisor() string {
	if kind := r.text("sys/hypervisor/type"); kind != "" {
		return kind
	}
	if kind := r.text("sys/firmware/devicetree/base/hypervisor/compatible"); kind != "" {
		_, kind, _ = strings.Cut(kind, ",")
		return strings.Trim(kind, "\x00")
	}
	vendor := r.text("sys/class/dmi/id/sys_vendor") + " " + r.text("sys/class/dmi/id/product_name")
	for _, h := range hypervisors {
		if strings.HasPrefix(vendor, h.vendor) {
			return h.name
		}
	}
	if strings.Contains(r.fields(":", "proc/cpuinfo")["flags"]+" ", " hypervisor ") || r.text("sys/firmware/devicetree/base/model") == "linux,dummy-virt" {
		return "unknown"
	}
	return ""
}

// armParts maps ARM part numbers to CPU names. A 64-bit kernel reports only the number.
var armParts = map[string]string{
	"0xb76": "ARM1176", "0xc07": "Cortex-A7", "0xc08": "Cortex-A8", "0xc09": "Cortex-A9", "0xc0f": "Cortex-A15",
	"0xd03": "Cortex-A53", "0xd04": "Cortex-A35", "0xd05": "Cortex-A55", "0xd07": "Cortex-A57", "0xd08": "Cortex-A72",
	"0xd0a": "Cortex-A75", "0xd0b": "Cortex-A76", "0xd0c": "Neoverse-N1", "0xd40": "Neoverse-V1",
}

func (r Root) cpu() CPU {
	info := r.fields(":", "proc/cpuinfo")
	c := CPU{Count: r.online(), Architecture: r.text("proc/sys/kernel/arch")}
	if c.Architecture == "" { // kernels before 6.1 do not report the architecture
		c.Architecture = runtime.GOARCH
	}
	for _, model := range []string{armParts[info["CPU part"]], info["model name"], info["uarch"], info["cpu model"]} {
		if model != "" {
			c.Model = model
			break
		}
	}
	return c
}

// online counts the online CPUs, which the kernel lists in a form such as 0-3,6.
func (r Root) online() (count int) {
	for span := range strings.SplitSeq(r.text("sys/devices/system/cpu/online"), ",") {
		first, last, isSpan := strings.Cut(span, "-")
		a, err := strconv.Atoi(first)
		b, err2 := strconv.Atoi(last)
		if !isSpan {
			b, err2 = a, nil
		}
		if err == nil && err2 == nil && b >= a {
			count += b - a + 1
		}
	}
	return count
}

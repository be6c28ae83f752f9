package doctor

// ApplianceProblem is a fault that the init process of a disk image has found. It mirrors Problem in
// platform/host, which defines the kinds.
type ApplianceProblem struct {
	Kind, Text string
	Severe     bool
}

const (
	// In the last week, a machine with the disk image has booted after a power loss, a crash or a
	// reset. Three such boots in a day are bad. Grade: note or bad.
	codeBootUnclean Code = "boot-unclean"
	// The data partition of the disk image, or its file system, does not fill the disk. Grade: note.
	codeDiskSpaceUnused Code = "disk-space-unused"
	// The disk image was built without an update key, so only reflashing can update it. Grade: note.
	codeUpdateKeyMissing Code = "update-key-missing"
	// A kernel option of the disk image has no effect, or needs a reboot. Grade: note.
	codeKernelOptionIgnored Code = "kernel-option-ignored"
	// On a machine with the disk image and several networks, a gateway or the path behind it has
	// failed, and traffic uses another interface. Grade: note.
	codeRouteFailed Code = "route-failed"
	// The disk image reset a network interface, or rebooted, in the last day, because the gateway and
	// all neighbours had stopped responding. Grade: note.
	codeInterfaceStalled Code = "interface-stalled"
)

var applianceCodes = map[string]Code{
	"unclean boot": codeBootUnclean, "unused space": codeDiskSpaceUnused, "kernel option": codeKernelOptionIgnored,
	"failed route": codeRouteFailed, "stalled network": codeInterfaceStalled, "no update key": codeUpdateKeyMissing,
}

func (d *diagnosis) appliance(problems []ApplianceProblem) {
	for _, p := range problems {
		grade := Note
		if p.Severe {
			grade = Bad
		}
		if code, known := applianceCodes[p.Kind]; known {
			d.addf(grade, code, about(d.node), "%s", p.Text)
		}
	}
}

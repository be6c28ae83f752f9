package host

import "strings"

// DeviceProblemsFile, below a Root, lists the devices that lack a driver or firmware, one sentence
// per line. Only the init process of a cairn disk image writes it.
const DeviceProblemsFile = "run/cairn-device-problems"

// DeviceProblems returns the lines of DeviceProblemsFile.
func (r Root) DeviceProblems() []string {
	return strings.FieldsFunc(r.text(DeviceProblemsFile), func(c rune) bool { return c == '\n' })
}

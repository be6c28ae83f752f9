package tune

import (
	"fmt"
	"slices"
	"strings"
)

// Script returns the plan as a /bin/sh script that runs without cairn. With the argument revert,
// the script restores the values that the machine had when the script was generated.
func (p Plan) Script(machine string) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("#!/bin/sh")
	line("# Kernel settings for cairn. They last until the next reboot. Run this as root.")
	line("# Usage: sh FILE           changes the settings")
	line("#        sh FILE revert    restores the values from when this script was generated")
	line("# Made for: %s", comment(machine))
	line("failed=0")
	line("put() {")
	line("\t[ ! -f \"$1\" ] || [ \"$(cat \"$1\")\" != \"$2\" ] || return 0")
	line("\tprintf '%%s' \"$2\" >\"$1\" && return")
	line("\techo \"$1 cannot be set to $2\" >&2")
	line("\tfailed=1")
	line("}")
	line("case ${1:-} in")
	line("'')")
	changes := p.Changes()
	for _, l := range changes {
		line("\t# %s", comment(l.Why))
		line("\tput %s %s", quote(l.File), quote(l.Wants))
	}
	line("\t;;\nrevert)")
	for _, l := range slices.Backward(changes) {
		file, was := l.File, l.Has
		if other := twin[file]; other != "" && was == "0" {
			file, was = other, l.partnerHas
		}
		line("\tput %s %s", quote(file), quote(was))
		for _, s := range l.before().dependants() {
			line("\tput %s %s", quote(s.file), quote(s.was))
		}
	}
	line("\t;;\n*)")
	line("\techo \"usage: sh $0 [revert]\" >&2")
	line("\texit 2\n\t;;\nesac")
	line("exit $failed")
	return b.String()
}

// quote quotes text as one shell word.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// comment collapses text to one line.
func comment(text string) string { return strings.Join(strings.Fields(text), " ") }

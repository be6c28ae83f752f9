package appliance

import (
	"context"
	"io"
	"slices"

	"cairn/platform/appliance/slot"
)

// The other A/B slot may hold a release that cannot replay the node's commit journal, and that
// refuses to start beside a live one. This file covers the two ways, other than a failed trial, in
// which that slot boots next.

// noteFallback treats the running version as not permanent if the boot loader prefers the other
// slot. That happens when an operator picks the fallback slot, when the default slot has failed to
// boot, and when the record of a trial is unreadable.
func (v *versions) noteFallback(boot slot.Partition, loader slot.Loader, booted slot.Slot) {
	if v.kept != nil || booted == 0 {
		return
	}
	files, err := boot.Files()
	if err != nil {
		return // openVersions has logged that the boot partition is unreadable
	}
	if states := loader.States(files); states[booted] != slot.Proven && states[booted.Other()] == slot.Proven {
		v.kept = make(chan struct{})
		v.log.Warn("the next boot will use the other A/B slot, so this node uses no commit journal and cannot accept a new security policy; " +
			"reboot the machine, or install an update")
	}
}

// handOver prepares the boot of an installed update, after the node has exited. The start argument
// is the command line with which the node ran.
//
// Until now, the update's trial requires the node to serve, even if it did not serve before the
// update. After a power failure, a release that refuses the journal is thus always rolled back. Once
// no journal is live, the trial gets the machine's real health as its baseline.
func (m *machine) handOver(start []string, out io.Writer) {
	before := m.versions.baseline.Load()
	if before == nil {
		return
	}
	if m.program.Run(context.Background(), nil, replayCommand(start), out, out) != 0 || before.Joined {
		return
	}
	if err := m.versions.note(func(meta *slot.Meta) { meta.Trial.Before = *before }); err != nil {
		m.log.Error("cannot record that the node did not serve before the update; the update will be rolled back unless the node serves", "error", err)
	}
}

// replayCommand returns the command line that replays the journals of the node that start runs.
func replayCommand(start []string) []string {
	args := []string{"data", "replay"}
	for _, flag := range []string{"--data", "--config"} {
		if i := slices.Index(start, flag); i >= 0 {
			args = append(args, flag, start[i+1])
		}
	}
	return args
}

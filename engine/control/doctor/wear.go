package doctor

import (
	"slices"
	"strings"
	"time"

	"cairn/engine/base/pressure"
)

// wear reports the devices that miss their target life. For a flash device without a target, it adds
// advice if the device would wear out within five years.
func (d *diagnosis) wear(f *Facts) {
	for _, life := range f.Machine.Lives {
		if life.Missed {
			d.addf(Note, codeFlashLifeMissed, about(d.node, "device", life.Name), "%s", life.Advice())
		}
	}
	if dirs := f.Machine.Unmanaged; len(dirs) > 0 {
		d.addf(Note, codeFlashLifeIgnored, about(d.node, "setting", "cairn.flash.life.years"),
			"cairn.flash.life.years has no effect on the commit interval of %s, whose disk is rotating, virtual or not visible to the node: "+
				"set it to 0 for this node, and use cairn.commit.interval.ms if the disk is flash memory", strings.Join(dirs, ", "))
	}
	var interval time.Duration
	if f.Catalog != nil {
		interval = f.Catalog.Settings.Milliseconds("cairn.commit.interval.ms")
	}
	for _, flash := range f.Machine.Flash {
		hasTarget := slices.ContainsFunc(f.Machine.Lives, func(l pressure.Life) bool { return l.Name == flash.Name })
		if advice := flash.Advice(interval); advice != "" && !hasTarget {
			d.addf(Note, codeFlashWriteRate, about(d.node, "device", flash.Name), "%s", advice)
		}
	}
}

package doctor

import "time"

// wear adds advice for each flash device that would wear out within five years.
func (d *diagnosis) wear(f *Facts) {
	var interval time.Duration
	if f.Catalog != nil {
		interval = f.Catalog.Settings.Milliseconds("cairn.commit.interval.ms")
	}
	for _, flash := range f.Machine.Flash {
		if advice := flash.Advice(interval); advice != "" {
			d.addf(Note, codeFlashWriteRate, about(d.node, "device", flash.Name), "%s", advice)
		}
	}
}

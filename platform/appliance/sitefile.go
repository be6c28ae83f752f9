package appliance

import (
	"cmp"
	"path/filepath"
	"time"

	"cairn/platform/appliance/firstboot"
	"cairn/platform/unixsocket"
)

const (
	// siteTimeout is how long a site file may fail before that is reported. Even a refusal can be
	// temporary, as when a topic needs three replicas and the third node is still starting.
	siteTimeout = 2 * time.Minute
	// sitePauseMax is the longest time between two attempts.
	sitePauseMax = time.Hour
	// siteFileDir holds an imported site file, on the data partition.
	siteFileDir = "site-file"
)

func (m *machine) siteFile() *firstboot.Site {
	site := &firstboot.Site{Boot: bootDir, Kept: filepath.Join(dataDir, siteFileDir), Change: m.boot.change, Wipe: wipe, Load: m.program.SiteFile}
	// The other names remain if a power failure has interrupted the wipe.
	b := cmp.Or(m.boot.holding(firstboot.FileName, firstboot.FileName+".txt"),
		m.boot.holding(firstboot.VariablesName, firstboot.VariablesName+".txt", "secrets", "models", "steps"))
	if b != nil {
		site.Boot, site.Change = b.dir, b.change
	}
	return site
}

// takeSiteFile imports a site file from the boot partition.
func (m *machine) takeSiteFile() {
	if m.program.SiteFile == nil {
		return
	}
	if m.crypt.on() && !m.settingsStore.imported && !absent(nodeDir) {
		if m.boot.holding(firstboot.FileName, firstboot.FileName+".txt") != nil {
			m.log.Error("cannot import the site file on the boot partition", "error", errPlanted)
		}
		return
	}
	if err := m.siteFile().Take(absent(nodeDir)); err != nil {
		m.log.Error("cannot import the site file on the boot partition: fix the file and restart the machine", "error", err)
		m.report("cannot import the site file on the boot partition: " + err.Error())
	}
}

// applySiteFile offers an imported site file to the node until the node has applied or skipped it.
func (m *machine) applySiteFile() {
	site, began, reported := m.siteFile(), time.Now(), false
	for pause := busyInterval; site.Load != nil && site.Pending() && m.ending.ctx.Err() == nil; pause = min(2*pause, sitePauseMax) {
		outcome, err := site.Apply(m.ending.ctx, unixsocket.Path(nodeDir))
		if err == nil {
			m.log.Info(outcome)
			return
		}
		m.log.Warn("cannot apply the site file yet", "error", err)
		if !reported && time.Since(began) > siteTimeout && m.ending.ctx.Err() == nil {
			reported = true
			m.report("cannot apply the site file: " + err.Error())
		}
		m.ending.wait(pause)
	}
}

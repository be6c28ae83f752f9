package centre

import (
	"fmt"
	"io"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/platform/observe"
)

// WriteMetrics implements service.Service.Metrics. No label has text from a report, so a site cannot
// add series.
func (m *Monitor) WriteMetrics(w io.Writer) {
	r := m.latest.Load()
	if r.err != nil || len(r.sites) == 0 {
		return
	}
	write := func(name string, value api.Int64, labels ...string) {
		_, _ = fmt.Fprintln(w, observe.Series(name, labels...), value) // w is a buffer
	}
	for _, state := range fleet.States() {
		write("cairn_fleet_sites", api.Int64(count(r.sites, state)), "state", state)
	}
	for _, site := range r.sites {
		write("cairn_fleet_site_state", 1, "site", site.Name, "state", site.State)
		if site.Report == nil || site.AgeSeconds == nil {
			continue
		}
		write("cairn_fleet_site_report_age_seconds", *site.AgeSeconds, "site", site.Name)
		write("cairn_fleet_site_disk_used_percent", api.Int64(site.Report.DiskUsedPercent), "site", site.Name)
		write("cairn_fleet_site_backlog_bytes", site.Report.BacklogBytes, "site", site.Name)
		if age := site.Report.BackupAgeSeconds; age != nil {
			write("cairn_fleet_site_backup_age_seconds", *age+*site.AgeSeconds, "site", site.Name)
		}
	}
}

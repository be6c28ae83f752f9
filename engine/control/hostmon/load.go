package hostmon

import (
	"time"

	"cairn/engine/base/pressure"
	"cairn/engine/storage/seglog"
)

// JournalStats holds the counters of a log directory's commit journal.
type JournalStats = seglog.JournalStats

// diskLoad tracks the daily rates of what the node writes to one disk.
type diskLoad struct{ records, commits, entries, bytes, written pressure.Writes }

// load samples the counters of the commit journals on a disk, and returns their daily rates. The
// caller holds mu.
func (m *Monitor) load(now time.Duration, disk string) pressure.Load {
	l := m.loads[disk]
	if l == nil {
		l = &diskLoad{}
		m.loads[disk] = l
	}
	sum := m.journalTotals(m.logDirs[disk])
	records := uint64(0)
	if len(m.logDirs[disk]) > 0 {
		records = m.loggedBytes() // counted per node, so too high if the logs are on several disks
	}
	perDay := func(w *pressure.Writes, total uint64) float64 {
		w.Count(now, total)
		return w.PerDay()
	}
	return pressure.Load{
		Written: m.writes[disk].PerDay(), Records: perDay(&l.records, records),
		Commits: perDay(&l.commits, sum.Commits), Entries: perDay(&l.entries, sum.Entries),
		JournalBytes: perDay(&l.bytes, sum.JournalBytes), JournalWritten: perDay(&l.written, sum.JournalWritten),
	}
}

// journalTotals adds up the counters of the commit journals in the given log directories.
func (m *Monitor) journalTotals(dirs []string) (sum pressure.Totals) {
	for _, dir := range dirs {
		s := m.deps.JournalStats(dir)
		sum.Commits += uint64(s.Commits)
		sum.Entries += uint64(s.Entries)
		sum.JournalBytes += uint64(s.Bytes)
		sum.JournalWritten += uint64(s.Written)
		sum.Backoffs += uint64(s.Backoffs)
	}
	return sum
}

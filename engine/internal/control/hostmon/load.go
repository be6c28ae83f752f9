package hostmon

import (
	"time"

	"cairn/engine/broker/seglog"
	"cairn/engine/strain"
)

// JournalStats holds the counters of a log directory's commit journal.
type JournalStats = seglog.JournalStats

// diskLoad tracks the daily rates of what the node writes to one disk.
type diskLoad struct{ records, commits, entries, bytes, written strain.Writes }

// load samples the counters of the commit journals on a disk, and returns their daily rates. The
// caller holds mu.
func (m *Monitor) load(now time.Duration, disk string) strain.Load {
	l := m.loads[disk]
	if l == nil {
		l = &diskLoad{}
		m.loads[disk] = l
	}
	var sum JournalStats
	for _, dir := range m.logDirs[disk] {
		s := m.deps.JournalStats(dir)
		sum = JournalStats{Commits: sum.Commits + s.Commits, Entries: sum.Entries + s.Entries, Bytes: sum.Bytes + s.Bytes, Written: sum.Written + s.Written}
	}
	records := uint64(0)
	if len(m.logDirs[disk]) > 0 {
		records = m.loggedBytes() // counted per node, so too high if the logs are on several disks
	}
	perDay := func(w *strain.Writes, total uint64) float64 {
		w.Count(now, total)
		return w.PerDay()
	}
	return strain.Load{
		Written: m.writes[disk].PerDay(), Records: perDay(&l.records, records),
		Commits: perDay(&l.commits, uint64(sum.Commits)), Entries: perDay(&l.entries, uint64(sum.Entries)),
		JournalBytes: perDay(&l.bytes, uint64(sum.Bytes)), JournalWritten: perDay(&l.written, uint64(sum.Written)),
	}
}

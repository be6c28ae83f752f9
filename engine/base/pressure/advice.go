package pressure

import (
	"fmt"
	"time"
)

const (
	year = 365 * day
	// lifeWanted is the remaining life of a flash device below which Flash.Advice gives advice.
	lifeWanted = 5 * year
	// gainMin is the factor by which a commit interval must extend the life of a device to be worth
	// its latency, if it does not reach lifeWanted.
	gainMin = 1.25

	// The cost model of the commit journal. A commit is padded to whole blocks, each entry has a
	// header, and a commit starts regardless of the interval once urgentBytes are waiting.
	blockBytes       = 4096
	entryHeaderBytes = 64
	urgentBytes      = 32 << 10
)

// lighten is the advice for a load that no commit interval makes light enough.
const lighten = "compress the records, send larger batches, or use a larger disk or one with higher endurance"

// commitIntervals are the values of cairn.commit.interval.ms that Flash.Advice may suggest. The last
// is the setting's maximum.
var commitIntervals = [...]time.Duration{
	20 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond, time.Second,
}

// Load describes the writes to a device. All values are per day.
type Load struct {
	// Written is the bytes that all programs wrote to the device. Records is the bytes of the record
	// batches that the node appended.
	Written, Records float64
	// Commits and Entries count the commits of the commit journals on the device, and the appends in
	// those commits. JournalBytes is the size of the journaled batches, and JournalWritten the size
	// of the commits, with headers and padding.
	Commits, Entries, JournalBytes, JournalWritten float64
}

// withInterval estimates the bytes written per day with the given minimum time between commits.
// Only the padding of the commits shrinks: each record is still written to the journal and to its
// segment.
func (l Load) withInterval(interval time.Duration) float64 {
	if interval <= 0 {
		return l.Written
	}
	commits := l.commitsWith(interval)
	if commits >= l.Commits {
		return l.Written
	}
	// A journal on a striped volume writes only a part of its bytes to this device.
	saved := max(l.JournalWritten-l.journalWith(commits), 0) * min(l.Written/l.JournalWritten, 1)
	return l.Written - saved
}

// commitsWith returns the most commits per day that a positive interval allows.
func (l Load) commitsWith(interval time.Duration) float64 {
	return max(float64(day)/float64(interval), l.JournalBytes/urgentBytes)
}

// journalWith estimates JournalWritten for the given commits per day.
func (l Load) journalWith(commits float64) float64 {
	return max(commits*blockBytes, l.JournalBytes+l.Entries*entryHeaderBytes+commits*blockBytes/2)
}

// lifeWith estimates the remaining life of the device with the given commit interval.
func (f Flash) lifeWith(interval time.Duration) time.Duration {
	return time.Duration(min(float64(f.Left)*f.Load.Written/f.Load.withInterval(interval), float64(100*year)))
}

// suggestInterval returns the shortest commit interval above the current one that makes the device
// last for lifeWanted. If there is none, it returns the shortest that gives nearly the longest life,
// or 0 if no interval is worth its latency.
func (f Flash) suggestInterval(current time.Duration) time.Duration {
	best := f.lifeWith(commitIntervals[len(commitIntervals)-1])
	goal := lifeWanted
	if best < lifeWanted {
		if float64(best) < gainMin*float64(f.lifeWith(current)) {
			return 0
		}
		goal = best / 10 * 9
	}
	for _, interval := range commitIntervals {
		if interval > current && f.lifeWith(interval) >= goal {
			return interval
		}
	}
	return 0
}

// Advice says how to extend the life of a device that would wear out within five years at its recent
// write rate. The argument is the node's current cairn.commit.interval.ms. The result is empty if the
// device lasts long enough, or if its write rate is not known yet.
func (f Flash) Advice(interval time.Duration) string {
	// The measured rate may date from before the interval was raised.
	if f.Left <= 0 || f.Load.Written <= 0 || f.lifeWith(interval) >= lifeWanted {
		return ""
	}
	text := fmt.Sprintf("%s (%s) will wear out in about %s at the current %s a day", f.Name, f.Kind, roughly(f.Left), gigabytes(f.Load.Written))
	suggested := f.suggestInterval(interval)
	switch {
	case suggested > 0:
		ms, life := suggested.Milliseconds(), f.lifeWith(suggested)
		text += fmt.Sprintf(": set the broker setting cairn.commit.interval.ms=%d to make it last about %s. Records stay durable, "+
			"but each acknowledgement can take up to %d ms longer, which also slows producers that limit their requests in flight", ms, roughly(life), ms)
		if life < lifeWanted {
			text += ". To reach five years, also " + lighten
		}
		return text
	case f.Load.Written > 4*(f.Load.Records+f.Load.JournalWritten):
		return text + fmt.Sprintf(", although Kafka records are only %s a day, so a longer cairn.commit.interval.ms would not help: "+
			"look for frequent ZooKeeper writes and for other programs that write to this disk", gigabytes(f.Load.Records))
	}
	return text + ", and a longer cairn.commit.interval.ms would not help: " + lighten
}

func gigabytes(bytes float64) string { return fmt.Sprintf("%.1f GB", bytes/1e9) }

// roughly formats a lifetime in years or, below one year, in days.
func roughly(d time.Duration) string {
	switch days := int(d / day); {
	case d >= year:
		return fmt.Sprintf("%.1f years", float64(d)/float64(year))
	case days > 1:
		return fmt.Sprintf("%d days", days)
	}
	return "1 day"
}

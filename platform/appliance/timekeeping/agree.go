package timekeeping

import (
	"cmp"
	"slices"
	"time"
)

// errorMin is the minimum error assumed for a measured clock offset. Servers on a LAN claim errors
// of microseconds, and without this minimum the jitter of this machine's network interface would
// make them disagree. The value corresponds to MINDISP (5 ms) in RFC 5905, with a margin for a busy
// CPU.
const errorMin = 10 * time.Millisecond

// Sample is the clock offset measured against one server.
type Sample struct {
	Server string
	Offset time.Duration // the amount to add to this machine's clock
	Error  time.Duration // maximum error of Offset if the server is right (root distance)
}

func (a Sample) low() time.Duration  { return a.Offset - max(a.Error, errorMin) }
func (a Sample) high() time.Duration { return a.Offset + max(a.Error, errorMin) }

func (a Sample) allows(offset time.Duration) bool { return a.low() <= offset && offset <= a.high() }

// Agree finds the largest group of NTP samples that agree with each other. It returns the group's
// most precise sample, and the servers outside the group. The last result is false unless the group
// has more than half of all samples.
//
// Samples agree if their error intervals have a point in common (RFC 5905, section 11.2.1). If more
// than half of the servers are right, the result is therefore off by at most three times their
// largest error, whatever the other servers report.
func Agree(samples []Sample) (best Sample, wrong []string, ok bool) {
	var together []Sample
	for _, a := range samples {
		// When several intervals overlap, their highest lower bound lies in all of them. It is
		// therefore enough to test each sample's lower bound.
		allow := slices.DeleteFunc(slices.Clone(samples), func(b Sample) bool { return !b.allows(a.low()) })
		if len(allow) > len(together) || len(allow) == len(together) && spread(allow) < spread(together) {
			together = allow
		}
	}
	if 2*len(together) <= len(samples) {
		return Sample{}, nil, false
	}
	for _, a := range samples {
		if !slices.Contains(together, a) {
			wrong = append(wrong, a.Server)
		}
	}
	best = slices.MinFunc(together, func(a, b Sample) int { return cmp.Compare(a.Error, b.Error) })
	return best, wrong, true
}

// spread returns the sum of the samples' error bounds.
func spread(samples []Sample) (sum time.Duration) {
	for _, a := range samples {
		sum += a.Error
	}
	return sum
}

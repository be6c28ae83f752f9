package lag

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/limits"
)

const (
	// Interval is the time between samples.
	Interval = 30 * time.Second
	// recentMax samples cover an hour.
	recentMax = int(time.Hour / Interval)
	// PeakInterval is the period of which only the highest sample is kept after an hour.
	PeakInterval   = 10 * time.Minute
	samplesPerPeak = int(PeakInterval / Interval)
	// peaksMax peaks cover a day.
	peaksMax = int(24 * time.Hour / PeakInterval)
	// graceSamples is how long a group keeps its history while no coordinator lists it, and its priority
	// while it has no members. That covers an election, and the restart of a consumer.
	graceSamples = samplesPerPeak
)

// Listed is a group that a coordinator has listed.
type Listed struct {
	Name       string
	HasMembers bool
}

// Lags is a group's lag by topic. An unknown lag is NaN.
type Lags map[string]float64

// groupKey stands for a group's name, which can be 32 KB long.
type groupKey [sha256.Size]byte

func keyOf(name string) groupKey { return sha256.Sum256([]byte(name)) }

// rings holds a value for each recent sample and for each older period. Sample n is at
// recent[n%recentMax], and counts toward peaks[n/samplesPerPeak%peaksMax].
type rings[T any] struct {
	recent [recentMax]T
	peaks  [peaksMax]T
}

type series struct {
	topic string
	*rings[float32]
}

type group struct {
	series []series // ordered by topic
	// listedAt and activeAt are the numbers of the last samples at which the group was listed, and had
	// members.
	listedAt, activeAt int
}

// table is the history of all groups. It is pure. The zero value is empty.
type table struct {
	samples int                   // taken so far
	times   *rings[time.Duration] // of each sample, and of each period's last sample
	groups  map[groupKey]*group
}

// candidate is a group that may get or keep a place in the table.
type candidate struct {
	key      groupKey
	name     string
	listed   bool
	activeAt int
	tracked  *group // nil for a new group
}

// rank returns the groups in the order in which they get series:
//
//  1. Groups that have members, or had some within the grace period.
//  2. Other groups, by the time at which they last had members.
//
// Among equals, tracked groups come first, so that a full table is stable.
func (t *table) rank(listed []Listed) []candidate {
	all := map[groupKey]candidate{}
	for key, g := range t.groups {
		if t.samples-g.listedAt <= graceSamples {
			all[key] = candidate{key: key, activeAt: g.activeAt, tracked: g}
		}
	}
	for _, l := range listed {
		key := keyOf(l.Name)
		c := candidate{key: key, name: l.Name, listed: true, activeAt: math.MinInt, tracked: t.groups[key]}
		if l.HasMembers {
			c.activeAt = t.samples
		} else if c.tracked != nil {
			c.activeAt = c.tracked.activeAt
		}
		all[key] = c
	}
	isNew := func(c candidate) int {
		if c.tracked == nil {
			return 1
		}
		return 0
	}
	active := t.samples - graceSamples
	ranked := slices.SortedFunc(maps.Values(all), func(a, b candidate) int {
		return cmp.Or(cmp.Compare(min(b.activeAt, active), min(a.activeAt, active)), isNew(a)-isNew(b), slices.Compare(a.key[:], b.key[:]))
	})
	return ranked[:min(len(ranked), limits.LagSeriesMax)]
}

// record adds a sample for the result of rank. A group that is missing from lags keeps its topics,
// with unknown values. Groups and topics that find no space lose their history.
func (t *table) record(now time.Duration, ranked []candidate, lags map[string]Lags) {
	groups, space := map[groupKey]*group{}, limits.LagSeriesMax
	for _, c := range ranked {
		g := cmp.Or(c.tracked, &group{})
		var measured Lags
		if g.activeAt = c.activeAt; c.listed {
			g.listedAt, measured = t.samples, lags[c.name]
		}
		if g.update(t.samples, measured, min(space, limits.LagSeriesPerGroupMax)); len(g.series) > 0 {
			groups[c.key], space = g, space-len(g.series)
		}
	}
	if len(groups) == 0 {
		*t = table{}
		return
	}
	if t.times == nil {
		t.times = new(rings[time.Duration])
	}
	t.groups = groups
	t.endSample(now)
}

// repeat adds a sample that equals the previous one.
func (t *table) repeat(now time.Duration) {
	if t.samples == 0 {
		return
	}
	previous := t.samples - 1
	for _, g := range t.groups {
		if g.listedAt == previous {
			g.listedAt++
		}
		if g.activeAt == previous {
			g.activeAt++
		}
		for _, s := range g.series {
			s.set(t.samples, s.recent[previous%recentMax])
		}
	}
	t.endSample(now)
}

func (t *table) endSample(now time.Duration) {
	t.times.recent[t.samples%recentMax], t.times.peaks[t.samples/samplesPerPeak%peaksMax] = now, now
	t.samples++
}

// update sets sample n of up to seriesMax topics. Topics that have a series keep it.
func (g *group) update(n int, lags Lags, seriesMax int) {
	if lags != nil {
		g.series = slices.DeleteFunc(g.series, func(s series) bool { _, reads := lags[s.topic]; return !reads })
	}
	g.series = slices.Delete(g.series, min(len(g.series), seriesMax), len(g.series))
	for _, topic := range slices.Sorted(maps.Keys(lags)) {
		i, found := slices.BinarySearchFunc(g.series, topic, func(s series, topic string) int { return strings.Compare(s.topic, topic) })
		if !found && len(g.series) < seriesMax {
			g.series = slices.Insert(g.series, i, newSeries(topic))
		}
	}
	if cap(g.series) > 2*len(g.series) {
		g.series = slices.Clone(g.series)
	}
	for _, s := range g.series {
		value, known := lags[s.topic]
		if !known {
			value = math.NaN()
		}
		s.set(n, float32(value))
	}
}

// set stores the value of sample n.
func (s series) set(n int, value float32) {
	s.recent[n%recentMax] = value
	if peak := &s.peaks[n/samplesPerPeak%peaksMax]; n%samplesPerPeak == 0 || value > *peak || math.IsNaN(float64(*peak)) {
		*peak = value
	}
}

func newSeries(topic string) series {
	s := series{strings.Clone(topic), new(rings[float32])}
	for _, ring := range [][]float32{s.recent[:], s.peaks[:]} {
		for i := range ring {
			ring[i] = float32(math.NaN())
		}
	}
	return s
}

// History is a group's lag over time.
type History struct {
	// Times are monotonic, and ascend.
	Times []time.Duration
	// Topics has one value for each time. An unknown value is NaN.
	Topics map[string][]float32
}

func (t *table) history(name string) History {
	g := t.groups[keyOf(name)]
	if g == nil {
		return History{}
	}
	h := History{Times: unroll(t.times, t.samples), Topics: map[string][]float32{}}
	for _, s := range g.series {
		h.Topics[s.topic] = unroll(s.rings, t.samples)
	}
	return h
}

// unroll returns the values in order: the peaks of the periods that began before the recent samples,
// and then the recent samples after those periods.
func unroll[T any](r *rings[T], samples int) (values []T) {
	periods := (max(samples-recentMax, 0) + samplesPerPeak - 1) / samplesPerPeak
	for p := max((samples-1)/samplesPerPeak-peaksMax+1, 0); p < periods; p++ {
		values = append(values, r.peaks[p%peaksMax])
	}
	for n := periods * samplesPerPeak; n < samples; n++ {
		values = append(values, r.recent[n%recentMax])
	}
	return values
}

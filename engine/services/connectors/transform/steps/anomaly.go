package steps

import (
	"fmt"
	"strconv"
)

// The detector remembers the range of the current block of values and of the blocks before it. These
// numbers and the settings' defaults were chosen on the Numenta Anomaly Benchmark.
const (
	blockValues   = 256
	blocks        = 1 + 16
	averageWeight = 0.1
)

// anomalyConfig marks the records in which a field, or its moving average, leaves its recent range.
type anomalyConfig struct {
	field, key    *field
	into          string
	margin        float64 // as a fraction of the range's width
	warmup, quiet int64   // in values
	keysMax       int
}

func parseAnomaly(s *settings) *anomalyConfig {
	s.require("field")
	return &anomalyConfig{
		field: s.field("field"), key: s.field("key"), into: s.into("anomaly"),
		margin: s.number("margin", 0.02, 0, 1000),
		warmup: int64(s.integer("warmup", 100, 1, 1_000_000)), quiet: int64(s.integer("quiet", 100, 0, 1_000_000)),
		keysMax: s.integer("max_keys", keysDefault, 1, 1_000_000),
	}
}

func (c *anomalyConfig) layout() string { return fmt.Sprintf("anomaly %q %q", c.field, c.key) }
func (c *anomalyConfig) stateBytesMax() int64 {
	return int64(c.keysMax) * (entryBytes + 24 + 32*blocks)
}

func (c *anomalyConfig) expects() []expected { return expectAll(c.field, c.key) }

func (c *anomalyConfig) start() (stage, stateful) {
	a := &anomalyStage{c, newStore[detector](c.keysMax, 0)}
	return a, a.keys
}

type anomalyStage struct {
	*anomalyConfig
	keys *store[detector, *detector]
}

func (a *anomalyStage) process(r *run, in, out []item) ([]item, error) {
	for i := range in {
		if it := &in[i]; it.live() && it.Value != nil {
			if err := a.mark(r, it); err != nil {
				r.fail(it, err)
				continue
			}
		}
		out = append(out, in[i])
	}
	for r.closing != nil && r.closing.excess && a.keys.overfull() {
		a.keys.evictOldest(r.evictDetector)
	}
	return out, nil
}

func (a *anomalyStage) mark(r *run, it *item) error {
	d, err := it.object()
	if err != nil {
		return err
	}
	key, err := keyOf(it, a.key)
	if err != nil {
		return err
	}
	value, err := a.field.number(d)
	if err != nil {
		return err
	}
	if r.env.Group.KeysMove {
		a.keys.follow(r, key, func(*detector) bool { return true }, r.evictDetector)
	}
	alarm := a.keys.use(key, r.evictDetector).state.observe(value, a.anomalyConfig)
	if alarm {
		r.result.Counts.Anomalies++
	}
	it.setValue(d.with(a.into, strconv.AppendBool(nil, alarm)))
	return nil
}

func (r *run) evictDetector(*entry[detector]) {
	r.result.Counts.Evicted++
	r.result.Counts.Harm.Evicted++
}

// detector is the state of one key.
type detector struct {
	count, quietUntil int64
	average           float64
	values, averages  ranges
}

// ranges has the range of each block, in a ring.
type ranges [blocks]struct{ low, high float64 }

func (d *detector) fields(c *codec) {
	c.integers(&d.count, &d.quietUntil)
	c.floats(&d.average)
	for i := range blocks {
		c.floats(&d.values[i].low, &d.values[i].high, &d.averages[i].low, &d.averages[i].high)
	}
	c.failed = c.failed || d.count < 0 || d.count > 1<<62
}

// observe adds a value, and reports whether it is an anomaly.
func (d *detector) observe(v float64, c *anomalyConfig) (alarm bool) {
	if d.count == 0 {
		d.average = v
	}
	// Halving keeps the difference finite. The conversion forbids fusing, so all CPUs agree.
	d.average += float64(2 * averageWeight * (v/2 - d.average/2))
	if d.count >= max(c.warmup, d.quietUntil) {
		alarm = d.values.exceededBy(v, d.count, c.margin) || d.averages.exceededBy(d.average, d.count, c.margin)
	}
	d.values.add(v, d.count)
	d.averages.add(d.average, d.count)
	if d.count++; alarm {
		d.quietUntil = d.count + c.quiet
	}
	return alarm
}

func (r *ranges) exceededBy(v float64, count int64, margin float64) bool {
	low, high := r[0].low, r[0].high
	for _, block := range r[:min((count+blockValues-1)/blockValues, blocks)] {
		low, high = min(low, block.low), max(high, block.high)
	}
	slack := float64(margin * (high - low))
	return v < low-slack || v > high+slack
}

func (r *ranges) add(v float64, count int64) {
	block := &r[count/blockValues%blocks]
	if count%blockValues == 0 {
		block.low, block.high = v, v
	}
	block.low, block.high = min(block.low, v), max(block.high, v)
}

package steps

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"cairn/engine/limits"
)

const (
	keysDefault = 10_000
	// closingMax is the number of windows after which CloseIdle and Flush return, so that one call's work
	// in the later steps is bounded.
	closingMax = 256
	// idleMargin is added to a window's size and grace for the default idle time, in milliseconds.
	idleMargin = 30_000
	// A key is reset after resetRecords records in a row that are all more than resetBehind
	// milliseconds late. Otherwise one record from 2099 would make all later records of its key late.
	resetRecords = 10
	resetBehind  = 24 * 3600 * 1000
)

// windowConfig aggregates fields in tumbling windows. Each key has its own time, so that one wrong
// clock affects no other key. Durations are in milliseconds.
type windowConfig struct {
	size, grace int64
	idle        int64 // 0 is never
	fields      []*field
	key, time   *field // nil for the record's own
	unit        string
	keepLate    bool // as dead letters
	keysMax     int
}

func parseWindow(s *settings) *windowConfig {
	s.require("size")
	c := &windowConfig{size: s.duration("size", 1, 1), fields: s.fields("fields", 64), key: s.field("key"), time: s.field("time")}
	c.unit = s.choice("time_unit", "auto", "s", "ms", "us", "ns")
	if c.grace = s.duration("grace", 0, 0); c.grace > limits.StepGraceWindowsMax*c.size {
		s.fail("grace", "must be at most %d times the size", limits.StepGraceWindowsMax)
	}
	if idle, _ := s.get("idle").(string); !strings.EqualFold(idle, "never") {
		c.idle = s.duration("idle", c.size+c.grace+idleMargin, 1)
	}
	c.keepLate = s.choice("late", "drop", "dead-letter") != "drop"
	c.keysMax = s.integer("max_keys", keysDefault, 1, 1_000_000)
	names := []string{"key", "start", "end", "count"}
	for _, f := range c.fields {
		if slices.Contains(names, f.name) {
			s.fail("fields", "would give the result two fields named %q: rename the field in a jq step", f.name)
		}
		names = append(names, f.name)
	}
	return c
}

func (c *windowConfig) layout() string {
	return fmt.Sprintf("window %d %q %q %q %s", c.size, c.fields, c.key, c.time, c.unit)
}

func (c *windowConfig) stateBytesMax() int64 {
	open := 1 + (c.grace+c.size-1)/c.size
	return int64(c.keysMax) * (entryBytes + open*int64(48+64*len(c.fields)))
}

func (c *windowConfig) start() (stage, stateful) {
	w := &windowStage{windowConfig: c, keys: newStore[series](c.keysMax, len(c.fields))}
	return w, w.keys
}

// series is the state of one key.
type series struct {
	closed  int64    // windows that start before this time are closed
	farLate int64    // the number of records in a row that were more than resetBehind late
	open    []window // by start; none starts before closed
	// silentSince is the time of the first CloseIdle after the last record, if silent. It is not stored.
	silentSince int64
	silent      bool
}

type window struct {
	start, count int64
	// timestamp is the highest timestamp of the window's records, and becomes that of its result. With
	// the window's start, retention would delete the results of old data or of long windows at once.
	timestamp int64
	fields    []aggregate
}

func (s *series) fields(c *codec) {
	count := int64(len(s.open))
	if c.integers(&s.closed, &s.farLate, &count); count < 0 || count > 2*limits.StepGraceWindowsMax {
		c.failed = true
		return
	}
	for i := range int(count) {
		if c.decoding {
			s.open = append(s.open, window{fields: make([]aggregate, c.width)})
		}
		w := &s.open[i]
		c.integers(&w.start, &w.count, &w.timestamp)
		for j := range w.fields {
			w.fields[j].fields(c)
		}
	}
}

// closing closes the windows of keys that are idle at a time, or all windows. With excess, it evicts
// the keys above max_keys instead.
type closing struct {
	now         int64
	all, excess bool
}

type windowStage struct {
	*windowConfig
	keys   *store[series, *series]
	values []sample // of the current record
	out    []item   // of the current call
}

type sample struct {
	value   float64
	present bool
}

func (w *windowStage) process(r *run, in, out []item) ([]item, error) {
	w.out = out
	for i := range in {
		switch it := &in[i]; {
		case !it.live():
			w.observe(it)
			it.stale = keyPart | timePart | valuePart
			w.out = append(w.out, *it)
		case it.Value != nil:
			if err := w.add(r, it); err != nil {
				r.fail(it, err)
			}
		}
	}
	switch {
	case r.closing == nil || r.result.More: // an earlier step may still add to this step's windows
	case r.closing.excess:
		r.result.More = w.evictExcess(r)
	default:
		r.result.More = w.closeIdle(*r.closing)
	}
	out, w.out = w.out, nil
	return out, nil
}

// locate returns an item's key and time.
func (w *windowStage) locate(it *item) (key []byte, t int64, err error) {
	if key, err = keyOf(it, w.key); err != nil {
		return nil, 0, err
	}
	if t = it.Time; it.windowed {
		t = it.windowStart
	}
	if w.time != nil {
		var d document
		if d, err = it.json(); err == nil {
			t, err = w.time.time(d, w.unit)
		}
	}
	if err == nil && (t < 0 || t >= timeMax) {
		err = fmt.Errorf("the time, %d ms since 1970, is not in the years 1970 to 9998", t)
	}
	return key, t, err
}

// observe lets a record that has left the pipeline close the windows that end before it. Otherwise a
// window would stay open until the next record passes the filter. Unlike add, it closes no later
// window in advance, so a filter can remove records with a wrong time.
func (w *windowStage) observe(it *item) {
	if it.stale&(partOf(w.key, keyPart)|partOf(w.time, timePart)) != 0 {
		return
	}
	if key, t, err := w.locate(it); err == nil {
		if e := w.keys.find(key); e != nil {
			e.state.silent = false
			w.close(e, t-w.grace, it.Offset)
		}
	}
}

// partOf returns the part of a record that a setting reads: the value if it names a field.
func partOf(f *field, otherwise parts) parts {
	if f != nil {
		return valuePart
	}
	return otherwise
}

// read fills w.values, or fails before any state has changed.
func (w *windowStage) read(it *item) error {
	w.values = w.values[:0]
	for _, f := range w.fields {
		d, err := it.json()
		if err != nil {
			return err
		}
		found := f.in(d)
		value, ok := numberOf(found)
		if !ok && found.Type != gjson.Null && found.Raw != `""` { // "" is an empty cell of a CSV file
			return f.errNot("a number", found)
		}
		w.values = append(w.values, sample{value, ok})
	}
	return nil
}

func (w *windowStage) add(r *run, it *item) error {
	key, t, err := w.locate(it)
	if err != nil {
		return err
	}
	if err := w.read(it); err != nil {
		return err
	}
	e := w.keys.use(key, func(oldest *entry[series]) {
		r.result.Counts.Evicted++
		w.close(oldest, 2*timeMax, it.Offset)
	})
	s, start := &e.state, floorTo(t, w.size)
	if s.farLate++; t >= s.closed-resetBehind {
		s.farLate = 0
	}
	if s.silent = false; s.farLate >= resetRecords {
		w.close(e, 2*timeMax, it.Offset)
		s.closed, s.farLate = 0, 0
	}
	if start < s.closed {
		if r.result.Counts.Late++; w.keepLate {
			return fmt.Errorf("the record of %s is late: this key's windows before %s are closed", formatTime(t), formatTime(s.closed))
		}
		return nil
	}
	w.close(e, t-w.grace, it.Offset)
	s.closed = max(s.closed, floorTo(t-w.grace, w.size))
	at := len(s.open)
	for at > 0 && s.open[at-1].start >= start {
		at--
	}
	if at == len(s.open) || s.open[at].start != start {
		s.open = slices.Insert(s.open, at, window{start: start, timestamp: it.Time, fields: make([]aggregate, len(w.fields))})
	}
	s.open[at].count++
	s.open[at].timestamp = max(s.open[at].timestamp, it.Time)
	for i, v := range w.values {
		if v.present {
			s.open[at].fields[i].add(v.value, t)
		}
	}
	return nil
}

// close emits a key's windows that end at or before a time.
func (w *windowStage) close(e *entry[series], until, offset int64) {
	s := &e.state
	for len(s.open) > 0 && s.open[0].start+w.size <= until {
		first, key := s.open[0], e.key()
		result := &Record{Key: key, Value: w.format(key, first), Time: first.timestamp, Offset: offset}
		w.out = append(w.out, item{Record: *result, source: result, windowed: true, windowStart: first.start})
		s.open, s.closed = slices.Delete(s.open, 0, 1), first.start+w.size
		w.keys.change(e)
	}
}

func (w *windowStage) closeIdle(c closing) (more bool) {
	full := len(w.out) + closingMax
	for e := range w.keys.all {
		s := &e.state
		if !s.silent || c.now < s.silentSince {
			s.silent, s.silentSince = true, c.now
		}
		if len(s.open) > 0 && (c.all || w.idle > 0 && c.now-s.silentSince >= w.idle) {
			if more = len(w.out) >= full; !more {
				w.close(e, 2*timeMax, -1)
			}
		}
	}
	return more
}

func (w *windowStage) evictExcess(r *run) (more bool) {
	for full := len(w.out) + closingMax; w.keys.overfull() && len(w.out) < full; r.result.Counts.Evicted++ {
		w.keys.evictOldest(func(oldest *entry[series]) { w.close(oldest, 2*timeMax, -1) })
	}
	return w.keys.overfull()
}

func (w *windowStage) waiting() bool {
	if w.idle > 0 {
		for _, e := range w.keys.entries {
			if len(e.state.open) > 0 {
				return true
			}
		}
	}
	return false
}

func (w *windowStage) format(key []byte, of window) []byte {
	out := fmt.Appendf(make([]byte, 0, 100+150*len(w.fields)), `{"key":%s,"start":"%s","end":"%s","count":%d`,
		encode(textOrNull(key)), formatTime(of.start), formatTime(of.start+w.size), of.count)
	for i, f := range w.fields {
		out = of.fields[i].appendJSON(append(append(append(out, ','), encode(f.name)...), ':'))
	}
	return append(out, '}')
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

package steps

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/base/limits"
)

const (
	keysDefault = 10_000
	// idleMargin is added to a window's size and grace for the default idle time, in milliseconds.
	idleMargin = 30_000
	// graceDefault covers a reading that a retry has delayed. Shorter windows get their size.
	graceDefault = 5000
)

// windowConfig aggregates fields in tumbling windows. Each key has its own time, so that one wrong
// clock affects no other key. Durations are in milliseconds.
type windowConfig struct {
	tumbling
	idle      int64 // 0 is never
	fields    []*field
	key, time *field // nil for the record's own
	times     timeReader
	keepLate  bool // as dead letters
	lateTopic string
	keysMax   int
	// formerlyUTC means that ParseFormer applies time_zone only to the field in time.
	formerlyUTC bool
	// estimatedWindows is the number of open windows per key in the estimate of the state. It leaves
	// out the default grace, which must not make a valid file invalid.
	estimatedWindows int64
}

func parseWindow(s *settings, o options) *windowConfig {
	s.require("size")
	size, length := parseSize(s)
	c := &windowConfig{tumbling: tumbling{size: size}, fields: s.fields("fields", 64), key: s.field("key"), time: s.field("time")}
	c.times = parseTimeReader(s, c.time != nil, true)
	c.align(s, length, o)
	if c.grace = s.duration("grace", 0, 0); c.grace > limits.StepGraceWindowsMax*c.size {
		s.fail("grace", "must be at most %d times the size", limits.StepGraceWindowsMax)
	}
	c.estimatedWindows = c.openWindows()
	if s.get("grace") == nil && !o.formerDefaults {
		c.grace = min(graceDefault, c.size)
	}
	if idle, _ := s.get("idle").(string); !strings.EqualFold(idle, "never") {
		c.idle = s.duration("idle", c.span()+idleMargin, 1)
	}
	c.keepLate = s.choice("late", "dead-letter", "drop") != "drop"
	switch c.lateTopic = s.text("late_topic", ""); {
	case !validName(c.lateTopic):
		s.fail("late_topic", "is %.80q, which is not a valid topic name", c.lateTopic)
	case c.lateTopic != "" && s.get("late") != nil:
		s.fail("late_topic", "cannot be combined with late")
	}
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
	layout := fmt.Sprintf("window %d %q %q %q %s", c.size, c.fields, c.key, c.time, c.times.layout())
	if c.aligned != nil {
		layout += c.aligned.layout
	}
	return layout
}

// openWindows returns the number of windows that one timeline keeps open.
func (c *windowConfig) openWindows() int64 { return 1 + (c.grace+c.size-1)/c.size }

func (c *windowConfig) stateBytesMax() int64 {
	return int64(c.keysMax) * (entryBytes + c.estimatedWindows*int64(48+64*len(c.fields)))
}

func (c *windowConfig) expects() []expected {
	return append(expectAll(c.key, c.time), expectAll(c.fields...)...)
}

func (c *windowConfig) routes() []string {
	if c.lateTopic == "" {
		return nil
	}
	return []string{c.lateTopic}
}

func (c *windowConfig) start() (stage, stateful) {
	own := *c
	if c.aligned != nil {
		own.aligned = new(*c.aligned)
	}
	w := &windowStage{windowConfig: &own, keys: newStore[series](c.keysMax, len(c.fields))}
	return w, w.keys
}

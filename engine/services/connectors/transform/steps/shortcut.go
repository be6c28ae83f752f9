package steps

import "cairn/engine/format/selection"

// shortcutBytesMax is the size of the largest value that a Shortcut reads. Its time is proportional to
// the value's size times the expression's, and no watchdog limits it.
const shortcutBytesMax = 64 << 10

// Shortcut evaluates the jq step of a search or a command without gojq, where filter.go can. Its time
// and memory are bounded, so a node may run it without a child process.
type Shortcut struct {
	filter condition
	survey *Survey
}

// NewShortcut returns the Shortcut of selection.Condition(expr), or nil if expr is invalid or has other
// syntax than simple tests of fields.
func NewShortcut(expr string) *Shortcut {
	if _, whole := whereOf(expr); !whole {
		return nil
	}
	d, err := Parse(JQ(selection.Condition(expr)))
	if err != nil {
		return nil
	}
	survey := NewSurvey(d)
	survey.expectEveryField()
	return shortcutFor(survey)
}

// shortcutFor returns the Shortcut of a survey's only step, which is a jq step.
func shortcutFor(survey *Survey) *Shortcut {
	c := survey.definition.steps[0].config.(*jqConfig)
	if c.filter != nil && !c.isCondition {
		return &Shortcut{rejecting(c.filter), survey}
	}
	return &Shortcut{c.filter, survey}
}

// Decide reports whether a record matches, if it is sure. s may be nil.
func (s *Shortcut) Decide(key, value []byte) (match, sure bool) {
	if s == nil || s.filter == nil || len(key)+len(value) > shortcutBytesMax {
		return false, false
	}
	items := [1]item{{Value: value}}
	d, err := items[0].json()
	if err != nil {
		return false, false
	}
	v := s.filter.decide(d, key)
	if v != unsure {
		s.survey.observe(0, items[:], nil)
	}
	return v == yes, v != unsure
}

// Missing returns the fields that none of the decided records has had.
func (s *Shortcut) Missing() []Missing { return s.survey.Missing(1) }

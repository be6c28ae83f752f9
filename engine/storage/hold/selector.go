package hold

import (
	"fmt"
	"regexp"
	"slices"

	"cairn/engine/kafka/catalog"
)

// Selector says which topics a hold covers, including topics that are created later. Kafka's
// internal topics are never covered.
type Selector struct {
	// Topics are topic names.
	Topics []string `json:"topics,omitempty"`
	// Patterns select further topics, and Exclude removes topics from the selection. Both are
	// regular expressions (RE2) that must match the whole name.
	Patterns []string `json:"patterns,omitempty"`
	Exclude  []string `json:"exclude,omitempty"`
}

// Matcher is a compiled Selector. It is safe for concurrent use.
type Matcher struct {
	all               bool
	topics            []string // sorted
	patterns, exclude []*regexp.Regexp
}

// Compile returns the selector's matcher, or an error that names an invalid pattern.
func (s Selector) Compile() (m *Matcher, err error) {
	m = &Matcher{topics: slices.Sorted(slices.Values(s.Topics))}
	if m.patterns, err = compile(s.Patterns); err != nil {
		return nil, err
	}
	if m.exclude, err = compile(s.Exclude); err != nil {
		return nil, err
	}
	return m, nil
}

func compile(patterns []string) (all []*regexp.Regexp, err error) {
	for _, pattern := range patterns {
		r, err := regexp.Compile(pattern)
		if err != nil {
			return nil, fmt.Errorf("topic pattern %q: %w", pattern, err)
		}
		r.Longest() // if the whole name matches, that is the match found
		all = append(all, r)
	}
	return all, nil
}

// Matches reports whether the topic is selected.
func (m *Matcher) Matches(topic string) bool {
	whole := func(r *regexp.Regexp) bool { return len(r.FindString(topic)) == len(topic) }
	if catalog.IsHidden(topic) || slices.ContainsFunc(m.exclude, whole) {
		return false
	}
	_, named := slices.BinarySearch(m.topics, topic)
	return m.all || named || slices.ContainsFunc(m.patterns, whole)
}

package group

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"time"
)

// pattern is a regular expression by which members read topics, in RE2's syntax, for whole names.
// It is resolved when the first member brings it, and again when there are other topics. The
// compiled expression is not kept: a few bytes of counted repeats compile to hundreds of kilobytes.
type pattern struct {
	topics  map[string]struct{}
	version int64 // of the cluster's topics
	at      time.Duration
	bytes   int
}

// setPattern stores what an expression stands for; nil forgets it.
func (s serving) setPattern(g *group, text string, p *pattern) {
	patterns := g.served.patterns
	if old := patterns[text]; old != nil {
		s.grow(g, -old.bytes)
		delete(patterns, text)
	}
	if p != nil {
		p.bytes = topicBytes + len(text) + patternTopicBytes*len(p.topics)
		patterns[text] = p
		s.grow(g, p.bytes)
	}
}

// patternTopicBytes is about what a topic of an expression takes: its name is the catalog's.
const patternTopicBytes = 48

// patternPause is the least time between two looks at all topics for a group, as in Kafka.
const patternPause = 10 * time.Second

// reads are the topics that a member reads. They are not to be changed.
func (v *served) reads(m *consumer) map[string]struct{} {
	if p := v.patterns[m.pattern]; p != nil && len(m.topics) == 0 {
		return p.topics
	}
	all := make(map[string]struct{}, len(m.topics))
	for _, t := range m.topics {
		all[t] = struct{}{}
	}
	if p := v.patterns[m.pattern]; p != nil {
		maps.Copy(all, p.topics)
	}
	return all
}

// match finds the topics of a member's pattern. sees tells which of them it may know of; nil: of
// all.
func (s serving) match(g *group, m *consumer, sees func(string) bool) {
	v, topics := g.served, s.settings.topics()
	if m.pattern == "" {
		return
	}
	p := v.patterns[m.pattern]
	if p != nil && (p.version == topics.Version() || p.at != 0 && s.now.Mono-p.at < patternPause) {
		return
	}
	if p == nil {
		p = &pattern{}
	}
	expression, _ := compile(m.pattern) // it was looked at when it came; who else has written one into the log may know more
	found := map[string]struct{}{}
	for name := range topics.Names() {
		if expression != nil && expression.MatchString(name) && (sees == nil || sees(name)) {
			found[name] = struct{}{}
		}
	}
	same := v.patterns[m.pattern] != nil && maps.Equal(found, p.topics)
	p.topics, p.version, p.at = found, topics.Version(), s.now.Mono
	if same {
		return
	}
	s.setPattern(g, m.pattern, p)
	v.version = 0 // the group's topics have changed
	s.write(g, Record{Key: memberKey(patternRecord, g.id, m.pattern), Value: marshalPattern(p, s.now.Wall)})
}

// patternWeightMax is how much an expression may unfold to. Every plain text fits.
const patternWeightMax = 1 << 15

// CompilePattern compiles a client's regular expression for whole names. It refuses one that would
// take much memory.
func CompilePattern(text string) (*regexp.Regexp, error) { return compile(text) }

func compile(text string) (*regexp.Regexp, error) {
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if n := weight(parsed); n > patternWeightMax {
		return nil, fmt.Errorf("the expression unfolds to %d parts, and %d are allowed", n, patternWeightMax)
	}
	return regexp.Compile("^(?:" + text + ")$")
}

// weight is about how many instructions an expression becomes: what is repeated counts each time.
func weight(e *syntax.Regexp) int {
	n := max(len(e.Rune), 1)
	for _, sub := range e.Sub {
		n += weight(sub)
	}
	if e.Op == syntax.OpRepeat {
		n *= max(e.Min, e.Max, 1)
	}
	return n
}

// forgetPatterns removes those that no member has.
func (s serving) forgetPatterns(g *group) {
	v := g.served
	if len(v.patterns) == 0 {
		return
	}
	used := map[string]bool{}
	for _, m := range v.members {
		used[m.pattern] = true
	}
	for _, text := range inOrder(v.patterns) {
		if !used[text] {
			s.setPattern(g, text, nil)
			s.write(g, Record{Key: memberKey(patternRecord, g.id, text)})
		}
	}
}

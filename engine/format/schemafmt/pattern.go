package schemafmt

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	patternBytesMax = 4096
	// patternsSizeMax limits the instructions and ranges of a schema's compiled patterns.
	patternsSizeMax = 200_000
)

// patterns holds the regular expressions of one JSON Schema. They are ECMAScript's, which also has
// lookaround and backreferences. A schema with those is valid, but cannot validate a string.
type patterns struct {
	byText map[string]*pattern
	size   int
}

// pattern is compiled on first use.
type pattern struct {
	text        string
	unsupported error
	compiled    func() *regexp.Regexp
}

func (ps *patterns) parse(text string) (jsonschema.Regexp, error) {
	if p := ps.byText[text]; p != nil {
		return p, nil
	}
	p := &pattern{text: text, unsupported: errors.New("the schema's patterns are too large")}
	if len(text) <= patternBytesMax && ps.size <= patternsSizeMax {
		expression := translateEscapes(text)
		tree, err := syntax.Parse(expression, syntax.Perl)
		switch {
		case malformedPattern(err):
			return nil, err
		case err != nil:
			p.unsupported = err
		default:
			if ps.size += patternSize(tree); ps.size <= patternsSizeMax {
				p.unsupported = nil
				p.compiled = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
			}
		}
	}
	if ps.byText == nil {
		ps.byText = map[string]*pattern{}
	}
	ps.byText[text] = p
	return p, nil
}

func (p *pattern) String() string { return p.text }

// MatchString reports false for an unsupported pattern. Validation uses strictPattern.
func (p *pattern) MatchString(s string) bool {
	return p.unsupported == nil && p.compiled().MatchString(s)
}

// strictPattern ends a validation that depends on an unsupported pattern.
type strictPattern struct{ *pattern }

func (p strictPattern) MatchString(s string) bool {
	if p.unsupported != nil {
		panic(abort{fmt.Errorf("cannot check the pattern %.80q: %.200s", p.text, p.unsupported.Error())})
	}
	return p.pattern.MatchString(s)
}

// malformedPattern reports whether err is also an error in ECMAScript.
func malformedPattern(err error) bool {
	e, ok := errors.AsType[*syntax.Error](err)
	return ok && (e.Code == syntax.ErrMissingParen || e.Code == syntax.ErrUnexpectedParen ||
		e.Code == syntax.ErrTrailingBackslash || e.Code == syntax.ErrMissingRepeatArgument)
}

// translateEscapes replaces ECMAScript's \uXXXX with Go's \x{XXXX}.
func translateEscapes(text string) string {
	var out strings.Builder
	for text != "" {
		length := 1
		if strings.HasPrefix(text, `\u`) && len(text) >= 6 {
			out.WriteString(`\x{` + text[2:6] + `}`)
			text = text[6:]
			continue
		} else if strings.HasPrefix(text, `\\`) {
			length = 2
		}
		out.WriteString(text[:length])
		text = text[length:]
	}
	return out.String()
}

func patternSize(tree *syntax.Regexp) int {
	size := 1
	for _, sub := range tree.Sub {
		size += patternSize(sub)
	}
	return min(size*max(1, tree.Min, tree.Max)+len(tree.Rune)/8, patternsSizeMax+1)
}

//go:build linux

package main

import (
	_ "embed"
	"slices"
	"strings"
)

//go:embed rules.txt
var rulesText string

// rule is a line of rules.txt.
type rule struct {
	file      string
	functions []string // empty for the whole file
}

func parseRules(text string) []rule {
	var rules []rule
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		if fields := strings.Fields(line); len(fields) > 0 {
			rules = append(rules, rule{fields[0], fields[1:]})
		}
	}
	return rules
}

func (r rule) covers(function string) bool {
	return len(r.functions) == 0 || slices.Contains(r.functions, function)
}

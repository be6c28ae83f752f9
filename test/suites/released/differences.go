package main

import (
	_ "embed" // the list
	"fmt"
	"regexp"
	"strings"
)

//go:embed differences.txt
var differenceList string

// difference is something that is meant to differ from a released build.
type difference struct {
	commit  string
	pattern *regexp.Regexp
	text    string
	used    bool
}

// readDifferences reads the entries for one released commit.
func readDifferences(list, commit string) (all []*difference, err error) {
	for n, line := range strings.Split(list, "\n") {
		if strings.TrimSpace(line) == "" || line[0] == '#' {
			continue
		}
		what, reason, _ := strings.Cut(line, " # ")
		of, what, _ := strings.Cut(strings.TrimSpace(what), " ")
		if what = strings.TrimSpace(what); what == "" || strings.TrimSpace(reason) == "" {
			return nil, fmt.Errorf("differences.txt, line %d: want COMMIT WHAT # REASON", n+1)
		}
		if of != "*" && of != commit {
			continue
		}
		pattern, err := regexp.Compile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(what), `\*`, ".*"))
		if err != nil {
			return nil, fmt.Errorf("differences.txt, line %d: %w", n+1, err)
		}
		all = append(all, &difference{commit: of, pattern: pattern, text: what})
	}
	return all, nil
}

// unwanted leaves out what is meant to differ.
func unwanted(lost []string, wanted []*difference) (rest []string) {
	for _, one := range lost {
		meant := false
		for _, d := range wanted {
			if d.pattern.MatchString(one) {
				d.used, meant = true, true
			}
		}
		if !meant {
			rest = append(rest, one)
		}
	}
	return rest
}

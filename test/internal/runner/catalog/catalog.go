// Package catalog parses the table of suites in .ci/suites, and selects suites from it. It does no
// I/O.
package catalog

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Gate is the tier that runs for every commit.
const Gate = "gate"

var row = regexp.MustCompile(`^([a-z][\w-]*) *\| *(\w+) *\| *(~?)([1-9]\d*) *\| *(~?)(\d+) *\|([^|]*)\| *(\S.*)$`)

// Suite is a row of the table. The table's header explains the fields.
type Suite struct {
	Name, Tier, Command         string
	Wall, CPU                   time.Duration
	Estimated                   bool
	Alone, Background, Emulator bool
	LongForm                    string
}

// Parse returns the suites in the table's order.
func Parse(table string) ([]Suite, error) {
	var all []Suite
	for i, line := range strings.Split(table, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		s, err := parseRow(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if index(all, s.Name) >= 0 {
			return nil, fmt.Errorf("line %d: the suite %s is listed twice", i+1, s.Name)
		}
		all = append(all, s)
	}
	for _, s := range all {
		if s.LongForm == "" {
			continue
		}
		if i := index(all, s.LongForm); i < 0 || all[i].LongForm != "" {
			return nil, fmt.Errorf("%s is in %s, which is missing or itself a short form", s.Name, s.LongForm)
		}
	}
	return all, nil
}

func parseRow(line string) (Suite, error) {
	f := row.FindStringSubmatch(line)
	if f == nil {
		return Suite{}, fmt.Errorf("%q is not of the form name | tier | wall | CPU | traits | command", line)
	}
	wall, wallErr := time.ParseDuration(f[4] + "s")
	cpu, cpuErr := time.ParseDuration(f[6] + "s")
	s := Suite{Name: f[1], Tier: f[2], Command: f[8], Wall: wall, CPU: cpu, Estimated: f[3]+f[5] != ""}
	for trait := range strings.FieldsSeq(f[7]) {
		switch {
		case trait == "alone":
			s.Alone = true
		case trait == "background":
			s.Background = true
		case trait == "emulator":
			s.Emulator = true
		case strings.HasPrefix(trait, "in:"):
			s.LongForm = strings.TrimPrefix(trait, "in:")
		default:
			return s, fmt.Errorf("unknown trait %q: want alone, background, emulator or in:SUITE", trait)
		}
	}
	return s, errors.Join(wallErr, cpuErr)
}

// Select returns the suites that match, except for short forms whose long forms match too.
func Select(all []Suite, match func(Suite) bool) (chosen []Suite) {
	for _, s := range all {
		covered := s.LongForm != "" && match(all[index(all, s.LongForm)])
		if match(s) && !covered {
			chosen = append(chosen, s)
		}
	}
	return chosen
}

// Named returns each of the named suites once, in the order of the names.
func Named(all []Suite, names []string) (chosen []Suite, err error) {
	for _, name := range names {
		i := index(all, name)
		if i < 0 {
			return nil, fmt.Errorf("there is no suite %s; see .ci/run --list", name)
		}
		if index(chosen, name) < 0 {
			chosen = append(chosen, all[i])
		}
	}
	return chosen, nil
}

func index(suites []Suite, name string) int {
	return slices.IndexFunc(suites, func(s Suite) bool { return s.Name == name })
}

//go:build linux

package main

import (
	"os"
	"regexp"
	"testing"
)

func TestListedRulesExist(t *testing.T) {
	listed := map[string]bool{}
	for _, r := range parseRules(rulesText) {
		source, err := os.ReadFile("../../../" + r.file)
		if err != nil || listed[r.file] {
			t.Errorf("rules.txt: %s is missing or listed twice: %v", r.file, err)
			continue
		}
		listed[r.file] = true
		for _, name := range r.functions {
			if !regexp.MustCompile(`\nfunc (\([^)]*\) )?` + name + `\b`).Match(source) {
				t.Errorf("rules.txt: %s has no function %s; list the function that has the rule now", r.file, name)
			}
		}
	}
}

package main

import (
	"fmt"
	"strings"
	"time"
)

// printedMax is how many faults of one case are printed.
const printedMax = 60

// report prints the outcome of each case, and counts.
type report struct{ passed, failed int }

// step is one action or check of a scenario.
type step = func() error

// scenario runs steps until one fails, and reports them as one case.
func (r *report) scenario(name string, steps ...step) {
	began := time.Now()
	var faults []string
	if err := inOrder(steps...); err != nil {
		faults = strings.Split(err.Error(), "\n")
	}
	r.outcome(name, began, faults)
}

// outcome prints one case. It failed if there are faults.
func (r *report) outcome(name string, began time.Time, faults []string) {
	mark := "ok  "
	if len(faults) > 0 {
		mark = "FAIL"
		r.failed++
	} else {
		r.passed++
	}
	fmt.Printf("%s %s (%.1f s)\n", mark, name, time.Since(began).Seconds())
	for i, fault := range faults {
		if i == printedMax {
			fmt.Printf("     … and %d more\n", len(faults)-i)
			break
		}
		fmt.Println("     " + fault)
	}
}

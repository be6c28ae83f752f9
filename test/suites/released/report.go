package main

import (
	"fmt"
	"time"
)

// printedMax is how many faults of one case are printed.
const printedMax = 60

// report prints the outcome of each case, and counts.
type report struct{ passed, failed int }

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

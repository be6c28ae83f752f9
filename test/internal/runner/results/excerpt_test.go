package results

import (
	"strings"
	"testing"
)

func TestExcerptHasTheMessagesOfAFailedParallelTest(t *testing.T) {
	got := excerpt(`=== RUN   TestA/one
=== CONT  TestB
    b_test.go:1: noise
=== NAME  TestA/one
    a_test.go:2: timed out:
        the cause
    program.go:3: the end of the log of node 1:
        noise
--- PASS: TestB (1.00s)
--- FAIL: TestA (2.00s)
    --- FAIL: TestA/one (2.00s)`)
	if !strings.Contains(got, "the cause") || strings.Contains(got, "noise") {
		t.Error(got)
	}
}

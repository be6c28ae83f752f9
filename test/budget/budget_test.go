package budget

import (
	"flag"
	"os"
	"testing"
	"time"
)

var binary = flag.String("binary", "", "the path of the binary that make build has written")

func TestBinarySize(t *testing.T) {
	if *binary == "" {
		t.Skip("needs -binary")
	}
	info, err := os.Stat(*binary)
	if err != nil {
		t.Fatal(err)
	}
	if size := float64(info.Size()) / 1e6; size > BinaryMB {
		t.Errorf("%s has %.1f MB; the budget is %d MB", *binary, size, BinaryMB)
	}
}

func TestOnlyTheSwitchEnforcesSpeed(t *testing.T) {
	for _, c := range []struct {
		value  string
		took   time.Duration
		passes bool
	}{{"", 2 * Join, true}, {"", time.Hour, false}, {"1", Join, true}, {"1", Join + 1, false}} {
		t.Setenv(speedVariable, c.value)
		if err := CheckTime("a join", c.took, Join); (err == nil) != c.passes {
			t.Errorf("%s=%s, %v: got %v", speedVariable, c.value, c.took, err)
		}
	}
}

package budget

import (
	"flag"
	"os"
	"testing"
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

package main

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

//go:generate go test . -run ^TestFindingCodesAreCurrent$ -manual.write

// A notification target can ignore only the codes in this file.
func TestFindingCodesAreCurrent(t *testing.T) {
	const path = "../../engine/services/notify/target/codes.txt"
	text := strings.Join(slices.Sorted(maps.Keys(declaredCodes(t))), "\n") + "\n"
	if *writeManual {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if read(t, path) != text {
		t.Errorf("%s is not what the code says: run `make generate`", strings.TrimPrefix(path, "../../"))
	}
}

//go:build slow

package slow

import (
	"flag"
	"testing"

	"cairn/test/harness"
)

// baseline is the release with which benchmarks compare. Pass it to harness.ReleasedBinary.
const baseline = "3a362fa"

func TestMain(m *testing.M) {
	if flag.Parse(); flag.Lookup("test.bench").Value.String() != "" {
		harness.NeedRelease(baseline)
	}
	harness.MainIsolated(m)
}

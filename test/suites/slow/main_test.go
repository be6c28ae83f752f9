//go:build slow

package slow

import (
	"testing"

	"cairn/test/harness"
)

// baseline is the release with which benchmarks compare. Pass it to harness.ReleasedBinary.
const baseline = "3a362fa"

// uncompared is the last release whose restarted nodes did not compare their logs. The benchmark of
// restarts compares with it.
const uncompared = "4e93a59a"

// unleased is the last release without leases. The benchmarks of failover and replication compare with it.
const unleased = "5dc0186c"

func TestMain(m *testing.M) {
	harness.NeedRelease(harness.PreviousRelease)
	harness.NeedRelease(baseline)
	harness.NeedRelease(uncompared)
	harness.NeedRelease(unleased)
	harness.MainIsolated(m, harness.Tool{Command: "nft", Package: "nftables"}, harness.Tool{Command: "setpriv", Package: "util-linux"})
}

//go:build slow

package slow

import (
	"testing"

	"cairn/test/harness"
)

// baseline is the release with which tests compare. Pass it to harness.ReleasedBinary.
const baseline = "3a362fa"

func TestMain(m *testing.M) {
	harness.NeedRelease(baseline)
	harness.MainIsolated(m, harness.Tool{Command: "nft", Package: "nftables"}, harness.Tool{Command: "setpriv", Package: "util-linux"})
}

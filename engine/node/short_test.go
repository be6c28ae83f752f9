package node

import "testing"

// skipIfShort leaves a scenario that takes several seconds to `make test-long` and `make race`.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("runs without -short")
	}
}

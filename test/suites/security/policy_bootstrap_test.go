//go:build security

package security

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/harness"
)

// A machine with secret-file that would open the cluster says why it waits, and joins by itself once
// the cluster has a policy.
func TestPolicyRefusalDuringBootstrap(t *testing.T) {
	l := newPolicyLAN(t, 2, func() []string { return nil })
	if l == nil {
		return
	}
	secret := l.file("secret", l.run(1, "cluster secret new"))
	l.start(1, harness.Binary(t), "--lan", "--secret-file", secret, "--expect", "1")
	l.awaitReady(1)
	l.start(2, harness.Binary(t), "--lan", "--secret-file", secret, "--anonymous=kafka")
	harness.Eventually(t, "doctor names the refusal and the remedy", func() error {
		if out, err := l.try(2, "", "doctor"); err == nil || !strings.Contains(out, "Run `cairn security enable` on a node of the cluster") {
			return fmt.Errorf("%s (%w)", out, err)
		}
		return nil
	})
	l.run(1, "user create anna --role admin")
	l.run(1, "security enable")
	l.awaitReady(2)
	log, err := os.ReadFile(filepath.Join(l.home(2), "cairn.log"))
	harness.Must(t, err)
	if n := strings.Count(string(log), "would open a secured cluster"); n != 1 {
		t.Errorf("the refusal was logged %d times, want once", n)
	}
}

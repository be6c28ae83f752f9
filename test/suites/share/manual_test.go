//go:build share

package share

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cairn/test/harness"
)

// The manual's commands work on a secured cluster. A worker needs the ACLs that the manual names, and
// its failures reach the dead-letter topic, the metrics and `cairn doctor`.
func TestManual(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{Nodes: 3, Secure: true})
	c.AwaitBrokers()
	page, err := os.ReadFile("../../../docs/use/queues.md")
	harness.Must(t, err)
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	shell := harness.Shell(t, "CAIRN_DATA="+c.Nodes[0].Data())
	prints := func(script string, want ...string) error {
		out, _ := shell(script) // some commands are meant to fail
		for _, text := range want {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%s\nprinted:\n%s\nwant %q", script, out, text)
			}
		}
		return nil
	}
	await := func(script string, want ...string) {
		t.Helper()
		harness.Eventually(t, "the output", func() error { return prints(script, want...) })
	}
	harness.Must(t, prints(blocks[0][1], "resizing a.jpg\nresizing b.jpg\n", "Empty, 0 members, lag 0"))

	c.CLI("produce", "jobs", "c.jpg")
	harness.Until(t, "the lag metric", func() bool {
		return slices.ContainsFunc(c.Nodes, func(n *harness.Node) bool {
			resp, err := n.Request("GET", "/metrics", "", nil)
			harness.Must(t, err)
			defer resp.Body.Close()
			text, _ := io.ReadAll(resp.Body)
			return strings.Contains(string(text), `cairn_group_lag_records{group="workers",topic="jobs",partition="0"} 1`)
		})
	})
	c.CreateUser("resizer")
	worker := fmt.Sprintf("cairn consume jobs --share workers --bootstrap %s --user resizer --password-file %s --ca %s",
		c.Nodes[1].Kafka, c.File("password", harness.Password), c.File("ca.pem", c.CA))
	c.CLI("acl", "allow", "resizer", "read", "--topic", "jobs", "--group", "others")
	await(worker+" --max 1", "GROUP_AUTHORIZATION_FAILED")
	c.CLI("acl", "allow", "resizer", "read", "--topic", "jobs", "--group", "workers")
	await(worker+" --max 5 --retry-delay 0s --exec false", "delivery 5 failed")
	await("cairn doctor --json || true", "share-records-exhausted")

	_, err = shell(blocks[1][1])
	harness.Must(t, err)
	c.CLI("produce", "jobs", "d.jpg")
	harness.Must(t, prints(worker+" --max 1 --exec 'exit 65'", "rejected"))
	await("cairn consume dlq.jobs --to-end --json", "d.jpg", "__dlq.errors.offset")
	await("cairn doctor --json || true", `"share-dead-letters"`)
	_, err = shell(blocks[2][1] + blocks[3][1])
	harness.Must(t, err)
	out, _ := shell("cairn doctor --json")
	harness.Must(t, harness.Expect(!strings.Contains(out, `"share-`), "after the acknowledgement:\n%s", out))
}

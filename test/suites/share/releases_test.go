//go:build share

package share

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
)

// previousRelease is the last release without share groups.
const previousRelease = "3a362fa"

func (s *server) restartWith(n *harness.Node, binary string) {
	s.Stop(n)
	n.Use(binary)
	s.Start(n)
	s.AwaitBrokers()
}

func TestShareGroupsNeedAllNodesUpgraded(t *testing.T) {
	old, current := harness.ReleasedBinary(t, previousRelease), harness.Binary(t)
	q := &queue{server: startCairn(t, harness.Config{Nodes: 3, Binary: old}), name: "jobs"}
	q.createTopic(1)
	q.produce("a", "b")
	first, last := q.Nodes[0], q.Nodes[2]
	refused := func() {
		t.Helper()
		harness.Eventually(t, "the refusal", func() error {
			m := q.newMember("m")
			resp, err := m.broker.Request(harness.Context(t), m.heartbeatRequest())
			if err != nil {
				return err
			}
			code := codeName(resp.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode)
			return harness.Expect(code == "UNSUPPORTED_VERSION", "the heartbeat got %s", code)
		})
		harness.Must(t, prints(first, "consume jobs --share jobs --max 1", "all nodes")(),
			prints(first, "group reset jobs --share --topic jobs --to start", "all nodes")())
		_, err := first.TryCLI("", "group", "alter", "jobs", "--config", "errors.deadletterqueue.topic.name=dlq.jobs")
		harness.Must(t, harness.Expect(err != nil, "a setting that the old node cannot read was accepted"))
	}
	q.restartWith(first, current)
	q.restartWith(q.Nodes[1], current)
	refused()
	q.Stop(last)
	harness.Eventually(t, "the refusal", prints(first, "group reset jobs --share --topic jobs --to start", "node 3 is offline"))
	harness.Must(t, prints(first, "consume jobs --share jobs --max 1", "node 3 is offline")(),
		prints(first, "group alter jobs --config errors.deadletterqueue.topic.name=dlq.jobs", "node 3 is offline")())
	last.Use(current)
	q.Start(last)
	q.AwaitBrokers()
	harness.Eventually(t, "the reset", prints(first, "group reset jobs --share --topic jobs --to start", "PARTITION"))
	harness.Eventually(t, "the first record", prints(first, "consume jobs --share jobs --max 1 --json", `"offset":0`))
	for p := range 3 { // keeps the coordinator on an upgraded node
		first.CLI("topic", "reassign", "__consumer_offsets", "-p", fmt.Sprint(p), "--to", "1", "--wait")
	}
	q.restartWith(last, old)
	refused()
	harness.Eventually(t, "the finding", prints(first, "doctor --json", "share-groups-suspended"))
	first.CLI("backup", "--all", "--no-encryption", "--to", filepath.Join(t.TempDir(), "backup"))
	q.restartWith(last, current)
	harness.Eventually(t, "the second record", prints(first, "consume jobs --share jobs --max 1 --json", `"offset":1`))
}

func TestRollback(t *testing.T) {
	q := startCairn(t, harness.Config{}).newQueue("jobs", 1)
	node, backup := q.Nodes[0], filepath.Join(t.TempDir(), "backup")
	q.produce("a", "b", "c", "d")
	sameValues(t, consumeWithCommand(q, 1), []string{"a"})
	q.CLI("backup", "--all", "--no-encryption", "--to", backup)

	q.restartWith(node, harness.ReleasedBinary(t, previousRelease))
	harness.Must(t, prints(node, "restore "+backup, "written by a newer release")())
	q.CLI("group", "reset", "jobs", "--topic", "jobs", "--offset", "3")

	q.restartWith(node, harness.Binary(t))
	sameValues(t, strings.Fields(q.CLI("consume", "jobs", "--group", "jobs", "--max", "1")), []string{"d"})
	listed := q.CLI("group", "list")
	harness.Must(t, harness.Expect(strings.Count(listed, "jobs") == 1, "the groups are %s", listed))
	harness.Must(t, prints(node, "consume jobs --share jobs --max 1", "is a consumer group")())
	q.CLI("group", "delete", "jobs")
	sameValues(t, consumeWithCommand(q, 1), []string{"b"})
}

package services_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"
)

// Two of the three nodes forward their calls to the hub. The node that is restored has MQTT off.
func TestRetainedMQTTMessagesAreRestored(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	original, payload := recordingCluster(t, clusterOptions{Nodes: 3}).owner(), strings.Repeat("x", 600_000)
	for id := 1; id <= 3; id++ {
		eventually(t, "the message is published", func() bool {
			return original.on(id).do("POST", "/mqtt/messages", retainedMessage(fmt.Sprint("$nodes/", id), payload)).Status == 204
		})
		eventually(t, "a hub has responded", func() bool { // the hub can move while the cluster is new
			r := original.on(id).do("POST", "/mqtt/messages", retainedMessage("$SYS/a", "b"))
			return r.Status != 503 && r.want(403).Status == 403
		})
	}
	replacement := newCluster(t, clusterOptions{}).owner()
	replacement.do("POST", "/restore", backupOf(original.on(2))).want(200)
	for _, h := range []client{original, original.on(3), replacement} {
		if n := strings.Count(string(h.do("GET", "/mqtt/retained?filter=$nodes/%23", nil).want(200).Body), payload); n != 3 {
			t.Errorf("%d of 3 messages are retained", n)
		}
	}
}

func TestTheMQTTLogIsPrivate(t *testing.T) {
	t.Parallel()
	c, path := recordingCluster(t, clusterOptions{Users: true}), "/topics/"+catalog.MQTTTopic
	c.as("admin").do("GET", path, nil).want(200)
	c.as("admin").do("GET", path+"/records", nil).want(403)
	if r := c.owner().do("DELETE", path, nil); r.Status/100 != 4 {
		t.Errorf("deleting the log gives %d: %s", r.Status, r.Body)
	}
}

func TestEveryNodeDeletesTrimmedMQTTSegments(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, message := recordingCluster(t, clusterOptions{Nodes: 3}), retainedMessage("$unrecorded", strings.Repeat("x", 600_000))
	for range 50 { // three checkpoints
		eventually(t, "the message is published", func() bool { return c.owner().do("POST", "/mqtt/messages", message).Status == 204 })
	}
	for id := 1; id <= 3; id++ {
		eventually(t, "the first segment is deleted", func() bool {
			dir := filepath.Join(c.data(id), "topics", catalog.MQTTTopic+"-0")
			_, noReplica := os.Stat(dir)
			_, err := os.Stat(filepath.Join(dir, "00000000000000000000.log"))
			return noReplica == nil && os.IsNotExist(err)
		})
	}
}

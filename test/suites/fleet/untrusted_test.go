//go:build fleet

package fleet

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/test/harness"
)

// The test is the centre's admin, and has the sites' recipients too.
func TestOrdersDoNotTrustTheCentre(t *testing.T) {
	const secret = "horse-staple-7431"
	o := newOwner(startCentre(t, 1))
	a, b := o.site("a", harness.Config{}), o.site("b", harness.Config{})
	admin := o.Cluster.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(4<<20))
	read := func(topic string) (values [][]byte) {
		records, err := harness.Records(harness.Context(t), admin, topic)
		harness.Must(t, err)
		for _, r := range records {
			values = append(values, r.Value)
		}
		return values
	}
	write := func(topic, key string, value []byte) {
		harness.Must(t, admin.ProduceSync(harness.Context(t), &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).FirstErr())
	}
	hook := fmt.Sprintf("[notification.chat]\nurl = '%s/%s'\n", harness.NewInbox(t).URL, secret)
	o.order(o.push(hook+"[topic.confidential]\nretention.ms = '1d'", "--all", "--stages", "100%")...)
	o.order(o.push(hook+"[topic.confidential]\nretention.ms = '2d'", "a")...)
	o.order("diagnose", "a", "--to", filepath.Join(t.TempDir(), "a.tar.gz"))
	orders, before := read("_fleet.orders.a"), a.CLI("export")
	harness.Must(t, lacks(fmt.Sprintf("%s %s %s", orders, read("_fleet.replies.a"), read("_fleet.status.a")), secret, "confidential", "\x1f\x8b\x08\x00"))

	key, _, _ := order.NewKey()
	forger, _ := order.NewSigner(key)
	_, recipient, _ := strings.Cut(readFile(t, filepath.Join(o.dir, "a.json")), `"recipient": "`)
	forged, err := forger.Seal(order.Header{Site: "a", ClusterID: o.report("a").ClusterID, Kind: order.Apply, Serial: 99},
		&order.Body{Site: &api.SiteRequest{Tables: []api.SiteTable{{Kind: "topic", Name: "forged"}}}}, strings.Split(recipient, `"`)[0])
	harness.Must(t, err)
	o.CLI("topic", "alter", "_fleet.orders.a", "--config", "max.message.bytes=4000000", "--config", "segment.bytes=8000000")
	for _, c := range []struct {
		key   string
		value []byte
		want  error
	}{
		{"apply", orders[0], order.ErrReplayed},
		{"apply", bytes.Replace(orders[0], []byte(`"serial":1`), []byte(`"serial":9`), 1), order.ErrAltered},
		{"apply", append(bytes.Clone(orders[1]), 0), order.ErrAltered},
		{"apply", orders[2], order.ErrAltered}, // as a site file, the diagnose order would be a cancellation
		{"apply", read("_fleet.orders.b")[0], order.ErrOtherSite},
		{"apply", forged, order.ErrKey},
		{"apply", make([]byte, order.BytesMax+1), order.ErrTooLarge},
		{"apply", make([]byte, 3<<20), order.ErrTooLarge},
		{"shell", []byte("reboot"), order.ErrFormat},
	} {
		write("_fleet.orders.a", c.key, c.value)
		o.awaitOrder("a", "rejected: "+c.want.Error())
		if c.want == order.ErrKey {
			awaitFinding(t, a.Nodes[0], "bad fleet-order-rejected node/1/order/apply")
		}
		write("_fleet.orders.a", "apply", orders[1])
		harness.Eventually(t, "the current order is silent", func() error { return harness.Expect(o.orders("a") == "2 apply kept: \n", "%s", o.orders("a")) })
	}
	replies := len(read("_fleet.replies.a"))
	a.Restart()
	o.fails([]string{"diff", harness.File(t, "other.toml", "[topic.other]"), "a"}, "differences")
	harness.Must(t, harness.Expect(a.CLI("export") == before, "the site has changed"), harness.Expect(len(read("_fleet.replies.a")) == replies+1, "the restart has repeated a reply"))

	// A restored copy has the keys, and none of the serials.
	backup := filepath.Join(t.TempDir(), "b.cairn")
	b.CLI("backup", "--all", "--no-encryption", "--to", backup)
	b.Kill()
	restored := harness.StartCluster(t, harness.Config{Name: "restored"})
	harness.Eventually(t, "the restore", func() error { _, err := restored.Nodes[0].TryCLI("", "restore", backup); return err })
	restored.CLI("fleet", "resume")
	o.awaitOrder("b", "rejected: "+order.ErrOtherCluster.Error())

	// The centre replaces a model while the site is offline, and claims that the serials have run out.
	report := o.report("a")
	a.Kill()
	report.OrderSerial = new(api.Int64(1<<63 - 2))
	write("_fleet.status.a", "", fleet.Encode(*report))
	o.await("a", "silent")
	model := harness.Source(t, "engine/services/connectors/transform/onnx/testdata/ridge.onnx")
	withModel := o.push(hook+fmt.Sprintf("[model.wear]\nfile = %q", model), "a")
	o.order(withModel...)
	content := readFile(t, model)
	chunks, err := harness.Records(harness.Context(t), admin, order.BlobTopic)
	harness.Must(t, err)
	harness.Must(t, lacks(fmt.Sprintf("%s %s", chunks[0].Key, chunks[0].Value), content[:32], order.Sum([]byte(content))))
	o.CLI("topic", "delete", order.BlobTopic)
	o.CLI("topic", "create", order.BlobTopic, "--partitions", "1")
	write(order.BlobTopic, string(chunks[0].Key), make([]byte, len(content)))
	a.Start()
	o.awaitOrder("a", "refused: a model at the centre does not have the SHA-256")
	o.order(append(withModel, "--again")...)
	harness.Must(t, harness.Expect(o.sent("a") < 1e5, "the serial is %d", o.sent("a")))

	stolen := logIn(t, o.links["a"])
	for _, topic := range []string{"_fleet.orders.a", "_fleet.orders.b", "_fleet.replies.b", order.BlobTopic} {
		err := stolen.ProduceSync(harness.Context(t), &kgo.Record{Topic: topic, Key: []byte("apply"), Value: forged}).FirstErr()
		harness.Must(t, harness.Expect(errors.Is(err, kerr.TopicAuthorizationFailed), "a site writes to %s: %v", topic, err))
	}
}

// A centre that returns with an older disk gives new orders the offsets of those that the site has read.
func TestOrdersAfterTheCentreWentBack(t *testing.T) {
	o := newOwner(startCentre(t, 1))
	site := o.site("a", harness.Config{})
	goBack := o.CopyData()
	o.await("a", "ok")
	o.order(o.push("[topic.first]", "a")...)
	site.Nodes[0].WhilePaused(func() {
		o.Cluster.Stop()
		goBack()
		o.Cluster.Start()
		o.await("a", "silent")
		o.order(o.push("[topic.second]", "a")...)
	})
	o.awaitOrder("a", "2 apply kept")
}

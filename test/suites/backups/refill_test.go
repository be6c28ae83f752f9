//go:build backups

package backups

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/harness"
)

// An uplink waits while the centre restores its topic, and then sends what the backup lacks.
func TestUplinkRefillsARestoredTopic(t *testing.T) {
	const target = "shop.orders"
	centre, shop := startSite(t, harness.Config{Name: "centre"}), startSite(t, harness.Config{Name: "shop"})
	shop.createTopic("orders", 3)
	shop.CLI("connect", "create", "up", "--type", "uplink", "site=shop", "topics=orders", "bootstrap.servers="+centre.Any().Kafka)
	awaitCopy := func() {
		t.Helper()
		harness.Until(t, "an exact copy", func() bool {
			for _, partition := range []string{"0", "1", "2"} {
				got, _ := centre.Any().TryCLI("", "consume", target, "--partition", partition, "--from", "start", "--to-end")
				if got != shop.CLI("consume", "orders", "--partition", partition, "--from", "start", "--to-end") {
					return false
				}
			}
			return true
		})
	}
	shop.produce("orders", 3, 3000)
	awaitCopy()
	centre.CLI("backup", "--all", "--no-encryption", "--to", "centre.cairn")
	shop.produce("orders", 3, 300)
	awaitCopy()

	file, err := os.ReadFile(filepath.Join(centre.Dir, "centre.cairn"))
	harness.Must(t, err)
	centre.CLI("topic", "delete", target)
	rest, upload := io.Pipe()
	defer upload.Close()
	cut := len(file) * 3 / 4
	go centre.Any().Request("POST", "/api/v1/restore/topic?topic="+target+"&as="+target, "application/octet-stream", io.MultiReader(bytes.NewReader(file[:cut]), rest))
	harness.Until(t, "the partial topic", func() bool { return strings.Contains(centre.CLI("topic", "list"), target) })
	shop.produce("orders", 3, 3)
	harness.Until(t, "the uplink to wait", func() bool {
		status, _ := shop.Any().TryCLI("", "connect", "status", "up")
		return strings.Contains(status, "topic orders waits")
	})
	_, err = upload.Write(file[cut:])
	harness.Must(t, err, upload.Close())
	awaitCopy()
	if status := shop.CLI("connect", "status", "up"); !strings.Contains(status, "refills it") || strings.Contains(status, "PROBLEM") {
		t.Error(status)
	}
}

//go:build fleet

package fleet

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/harness"
)

// Each secret and each record has the text PLANTED.
const plantedFile = `
[topic.sales]
partitions = 1
[user.till]
password = "PLANTED-user"
[notification.chat]
url = "SERVER/PLANTED-hook"
[connector.cloud]
type = "uplink"
site = "a"
topics = "sales"
bootstrap.servers = "127.0.0.1:1"
security.protocol = "SASL_PLAINTEXT"
sasl.mechanism = "PLAIN"
sasl.username = "a"
sasl.password = "PLANTED-uplink"
[connector.hook]
type = "http-sink"
topics = "sales"
url = "SERVER/in/PLANTED-path?db=a&token=PLANTED-query"
header.X-Key = "PLANTED-header"
[connector.valves]
type = "mqtt-sink"
topics = "sales"
url = "mqtt://127.0.0.1:1"
mqtt.topic = "a"
username = "a"
password = "PLANTED-mqtt"
[transform.fails]
from = "sales"
to = "out"
jq = "error(.card)"
[backup.offsite]
url = "SERVER/bucket/a"
recipients = "RECIPIENT"
access.key.id = "a"
secret.access.key = "PLANTED-bucket"
`

func TestSupportBundles(t *testing.T) {
	o := newOwner(startCentre(t, 1))
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		http.Error(w, fmt.Sprint(string(body), r.URL, r.Header), http.StatusBadRequest)
	}))
	t.Cleanup(echo.Close)
	toml := fmt.Sprintf("[kafka]\nlisteners = 'PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0'\n'delegation.token.secret.key' = 'PLANTED-broker'\n[connector.local]\ntype = 'http-sink'\ntopics = 'none'\nurl = %q\n'header.X-Key' = 'PLANTED-toml'\n", echo.URL)
	site := o.site("a", harness.Config{Nodes: 3, Secure: true, DiskBytes: 512 << 20, TOML: toml, Prefix: []string{"env", "AWS_SECRET_ACCESS_KEY=PLANTED-environment"}})
	recipient := strings.TrimSpace(site.CLI("backup", "keygen", filepath.Join(t.TempDir(), "key")))
	site.CLI("apply", site.File("site.toml", strings.NewReplacer("SERVER", echo.URL, "RECIPIENT", recipient).Replace(plantedFile)))
	site.CLI("produce", "sales", "--key", "PLANTED-key", `{"card":"PLANTED-record"}`)
	site.CLI("zk", "create", "/config-of-a-client", "PLANTED-znode")
	harness.Eventually(t, "the logs quote the record", func() error {
		var logs string
		for _, n := range site.Nodes {
			logs += readFile(t, n.Log)
		}
		return contains(logs+get(t, site.Nodes[0], "/doctor"), "PLANTED-record", "dead-letters", "the server rejects a record")
	})
	to := filepath.Join(t.TempDir(), "a.tar.gz")
	check := func(texts ...string) {
		t.Helper()
		all := harness.Output(t, "", "tar", "tzf", to) + harness.Output(t, "", "tar", "xzOf", to)
		t.Logf("the bundle has %d bytes", len(readFile(t, to)))
		harness.Must(t, contains(all, texts...), lacks(all, "PLANTED", "PRIVATE KEY", harness.Password, o.setting("a", "sasl.password"), o.setting("a", "orders.identity")))
	}
	site.CLI("support-bundle", "--to", to)
	check("node-3/doctor.json", "node-2/metrics.txt", "cairn_ready 1", "link-down", "dead-letters", "the server rejects a record", "[connector.hook]", `"local"`, "delegation.token.secret.key")

	for _, n := range site.Nodes {
		n.Disk.Fill()
	}
	harness.Until(t, "the site reports a full disk", func() bool { return o.report("a").DiskUsedPercent >= 90 })
	o.order("diagnose", "a", "--to", to)
	check("node-1/cairn.log\n", "node-3/cairn.log\n")
	for _, n := range site.Nodes {
		n.Disk.Free()
	}
	site.Nodes[2].WhilePaused(func() { site.Nodes[0].CLI("support-bundle", "--to", to) })
	check("node-3/doctor.json is missing", "node-1/doctor.json\n", "node-2/doctor.json\n")

	site.Kill()
	harness.Must(t, site.Nodes[0].Spawn())
	o.await("a", "bad", "no quorum")
	o.order("diagnose", "a", "--to", to)
	check("node-2/doctor.json is missing", "node-1/doctor.json\n", "node-1/cairn.log\n", "quorum")
	site.Nodes[0].CLI("support-bundle", "--to", to)
	check("node-1/doctor.json\n")
}

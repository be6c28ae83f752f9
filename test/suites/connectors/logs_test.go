//go:build connectors

package connectors

import (
	byteorder "encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func appendTo(t *testing.T, path string, data []byte) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.Write(data)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestFilesThroughLogrotateAndKills writes nothing while logrotate runs, so that even copytruncate
// must lose nothing.
func TestFilesThroughLogrotateAndKills(t *testing.T) {
	harness.Need(t, "/usr/sbin/logrotate", "logrotate")
	dir := t.TempDir()
	modes := map[string]string{"plain": "create", "delayed": "create\ncompress\ndelaycompress", "compressed": "nocreate\ncompress", "copied": "copytruncate\ncompress"}
	var rotation, config string
	for name, directives := range modes {
		log := filepath.Join(dir, name+".log")
		rotation += fmt.Sprintf("%s {\nrotate 50\n%s\n}\n", log, directives)
		config += fmt.Sprintf("[connector.%s]\ntype = \"file\"\npaths = [%q]\ntopic = %[1]q\n\"poll.ms\" = 20\n", name, log)
	}
	write(t, filepath.Join(dir, "logrotate.conf"), rotation)
	total := 0
	writeAndRotate := func(lines int) {
		for name := range modes {
			appendTo(t, filepath.Join(dir, name+".log"), numbered(total, total+lines))
		}
		total += lines
		harness.Output(t, "", "/usr/sbin/logrotate", "--force", "--state", filepath.Join(dir, "state"), filepath.Join(dir, "logrotate.conf"))
	}
	for name := range modes {
		appendTo(t, filepath.Join(dir, name+".log"), numbered(0, 1))
	}
	total = 1
	n := startNode(t, config)
	for name := range modes {
		n.await(name, hasNumber(0))
	}
	client := n.Cluster.Kafka()
	for round := range 4 {
		before := total
		writeAndRotate(20_000)
		for deadline := time.Now().Add(harness.Timeout); count(client, "copied") <= before && time.Now().Before(deadline); { // kill in the middle of the backlog
			time.Sleep(time.Millisecond)
		}
		n.Cluster.Kill()
		for range round { // rotations that the node does not see
			writeAndRotate(100)
		}
		n.Cluster.Start()
	}
	for name := range modes {
		appendTo(t, filepath.Join(dir, name+".log"), []byte(fmt.Sprint("\xff no newline #", total)))
	}
	for name := range modes {
		all := n.await(name, hasNumber(total))
		if repeats := checkNumbers(t, all, total+1); repeats > 0 || header(all[5], "file") != filepath.Join(dir, name+".log") {
			t.Errorf("%s: %d lines were repeated; headers %s", name, repeats, all[5].Headers)
		}
	}
}

func TestJournalThroughKills(t *testing.T) {
	harness.Need(t, "journalctl", "systemd")
	const remote = "/lib/systemd/systemd-journal-remote"
	harness.Need(t, remote, "systemd-journal-remote")
	dir, total, began := t.TempDir(), 0, time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	add := func(messages ...string) {
		var export []byte
		for _, m := range messages {
			total++
			export = fmt.Appendf(export, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n_BOOT_ID=%032d\nPRIORITY=4\n_HOSTNAME=oven\nSYSLOG_IDENTIFIER=pump\n_SYSTEMD_UNIT=pump.service\nMESSAGE\n",
				began.UnixMicro()+int64(total), total, 1)
			export = append(append(byteorder.LittleEndian.AppendUint64(export, uint64(len(m))), m...), "\n\n"...)
		}
		c := exec.Command(remote, "--output", filepath.Join(dir, "test.journal"), "-")
		c.Stdin = strings.NewReader(string(export))
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	addNumbered := func(n int) { add(strings.Split(strings.TrimSpace(string(numbered(total, total+n))), "\n")...) }
	addNumbered(10)
	connector := "[connector.%s]\ntype = \"journal\"\ndirectory = %q\ntopic = %[1]q\n\"linger.ms\" = 5\n"
	n := startNode(t, fmt.Sprintf(connector, "all", dir)+fmt.Sprintf(connector, "none", dir)+"units = [\"other.service\"]\n")
	n.await("all", hasNumber(9))
	client := n.Cluster.Kafka()
	for range 3 {
		before := total
		addNumbered(5000)
		for deadline := time.Now().Add(harness.Timeout); count(client, "all") <= before && time.Now().Before(deadline); {
			time.Sleep(time.Millisecond)
		}
		n.Cluster.Kill()
		addNumbered(10)
		n.Cluster.Start()
	}
	ordinary, huge := total, strings.Repeat("\xff\n\x00 long", 80_000)
	add(huge, fmt.Sprint("#", ordinary))
	all := n.await("all", hasNumber(ordinary))
	if repeats := checkNumbers(t, all[:ordinary], ordinary); repeats > 0 {
		t.Errorf("%d entries were repeated", repeats)
	}
	var joined string
	for _, r := range all[ordinary : len(all)-1] {
		joined += string(r.Value)
	}
	if joined != huge {
		t.Errorf("the parts of a huge entry have %d bytes, want %d", len(joined), len(huge))
	}
	if !all[0].Timestamp.Equal(began) || count(client, "none") != 0 {
		t.Errorf("the first entry has the time %v, want %v; %d entries pass a filter for another unit", all[0].Timestamp, began, count(client, "none"))
	}
	if out := n.CLI("logs", "all", "--host", "oven", "--app", "pump.service", "--severity", "warning", "-n", "1"); !strings.HasSuffix(out, fmt.Sprintf(" oven warning pump: #%d\n", ordinary)) {
		t.Errorf("cairn logs prints %q", out)
	}
}

// TestOwnLogDoesNotFeedItself makes every request a slow one, so that each write logs a line.
func TestOwnLogDoesNotFeedItself(t *testing.T) {
	n := startNode(t, "slow-requests = \"1ns\"\n[connector.own]\ntype = \"node-log\"\ntopic = \"own\"\n")
	harness.Eventually(t, "the node to log the connector's own request", func() error {
		if log, _ := os.ReadFile(n.Log); !strings.Contains(string(log), "client_id=cairn-logs") {
			return errors.New("it has not")
		}
		return nil
	})
	marker := n.Cluster.Kafka(kgo.ClientID("marker"))
	harness.Eventually(t, "a later line in the topic", func() error {
		if count(marker, "own"); !strings.Contains(n.CLI("logs", "own", "--grep", "client_id=marker"), "warning cairn: level=WARN") {
			time.Sleep(time.Second) // the node logs at most ten slow requests a second
			return errors.New("it is not there")
		}
		return nil
	})
	if out := n.CLI("logs", "own", "--grep", "cairn-logs"); out != "" {
		t.Errorf("the topic has lines about its own writes:\n%s", out)
	}
}

// TestAFileThatComesBackShorter takes the end of a file while the node is down, as a power cut does.
func TestAFileThatComesBackShorter(t *testing.T) {
	log := filepath.Join(t.TempDir(), "app.log")
	appendTo(t, log, numbered(0, 20_000))
	n := startNode(t, fmt.Sprintf("[connector.app]\ntype = \"file\"\npaths = [%q]\ntopic = \"logs\"\n\"poll.ms\" = 20\n", log))
	n.await("logs", hasNumber(19_999))
	n.Cluster.Kill()
	if err := os.Truncate(log, int64(len(numbered(0, 12_345))+5)); err != nil {
		t.Fatal(err)
	}
	appendTo(t, log, append(make([]byte, 100), numbered(20_000, 30_000)...))
	n.Cluster.Start()
	if all := n.await("logs", hasNumber(29_999)); checkNumbers(t, all, 30_000) > 0 || len(all) != 30_000 {
		t.Errorf("30000 lines gave %d records", len(all))
	}
	if status := n.CLI("connect", "status", "app", "--json"); !strings.Contains(status, "file-truncated") {
		t.Errorf("the status is %s", status)
	}
}

package configs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func file(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "cairn.toml")
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestLaterSourcesWin(t *testing.T) {
	c := Defaults()
	name := file(t, "data = \"/a\"\nlog-level = \"warn\"\n[kafka]\n\"log.retention.hours\" = 48\nlog.segment.bytes = 1048576\n")
	if err := c.ReadFile(name); err != nil {
		t.Fatal(err)
	}
	if err := c.ReadEnvironment([]string{"CAIRN_DATA=/b", "HOME=/x", "CAIRN_LAN=true"}); err != nil {
		t.Fatal(err)
	}
	if err := c.Set("http-listen", "127.0.0.1:1"); err != nil {
		t.Fatal(err)
	}
	if err := c.Finish(); err != nil {
		t.Fatal(err)
	}
	if c.Data != "/b" || c.LogLevel != "warn" || c.KafkaListen != ":9092" || c.HTTPListen != "127.0.0.1:1" {
		t.Fatalf("%+v", c)
	}
	k, err := c.KafkaSettings()
	if err != nil || k["log.retention.hours"] != "48" || k["log.segment.bytes"] != "1048576" {
		t.Fatalf("%v %v", k, err)
	}
}

func TestBadInputSaysWhatToDo(t *testing.T) {
	read := func(text string) error {
		c := Defaults()
		if err := c.ReadFile(file(t, text)); err != nil {
			return err
		}
		return c.Finish()
	}
	for text, want := range map[string]string{
		"kafka-listn = \"x\"":        `did you mean "kafka-listen"?`,
		"roles = \"kafak\"":          `did you mean "kafka"?`,
		"kafka-listen = \"nine\"":    "want host:port",
		"kafka-listen = \"a:99999\"": "not in 0..65535",
		"kafka-advertise = \"a:0\"":  "cannot connect to port 0",
		"memory = \"lots\"":          "512MiB",
		"log-level = \"loud\"":       "want debug, info, warn or error",
		"data = \"\"":                "data is empty",
		"clock = \"maybe\"":          "want trusted",
		"data = 3":                   "incompatible types",
		"completely-different = 1":   "valid names are",

		"node = 1":                                "list the addresses of its nodes in join",
		"join = [\"a\"]":                          "want host:port",
		"join = 3":                                "want a list of host:port addresses",
		"join = [\"a:1\", 2]":                     "want a list of host:port addresses",
		"join = [\":1\"]":                         "that other nodes can connect to",
		"join = [\"a:1\", \"b:1\", \"a:1\"]":      "lists a:1 twice",
		"join = [\"a:1\", \"b:1\"]\nbox = 3":      "position in join from 1 to 2",
		"join = [\"a:1\", \"b:1\"]\nbox = 0":      "position in join from 1 to 2",
		"join = [\"a:1\"]\nlink-listen = \"\"":    "must be able to reach this node",
		"join = [\"a:1\"]\nzoo-cfg = \"zoo.cfg\"": "set only one of them",
	} {
		if err := read(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q in it", text, err, want)
		}
	}
	c := Defaults()
	if err := c.ReadEnvironment([]string{"CAIRN_HTTP=127.0.0.1:9600", "CAIRN_BOOTSTRAP=b:1"}); err != nil {
		t.Errorf("a variable of another command: %v", err)
	}
	if err := c.ReadEnvironment([]string{"CAIRN_KAFKA=x"}); err == nil || !strings.Contains(err.Error(), "[kafka]") {
		t.Error(err)
	}
	if err := c.ReadEnvironment([]string{"CAIRN_HTP_LISTEN=x"}); err == nil || !strings.Contains(err.Error(), "http-listen") {
		t.Error(err)
	}
}

// A Service named cairn is no setting of the node that serves it.
func TestVariablesOfKubernetesAreSkipped(t *testing.T) {
	for _, name := range []string{
		"CAIRN_SERVICE_HOST", "CAIRN_SERVICE_PORT", "CAIRN_SERVICE_PORT_KAFKA", "CAIRN_PORT", "CAIRN_PORT_9092_TCP",
		"CAIRN_PORT_9092_TCP_ADDR", "CAIRN_HEADLESS_SERVICE_HOST", "CAIRN_HEADLESS_SERVICE_PORT_KAFKA", "CAIRN_HEADLESS_PORT",
		"CAIRN_KAFKA_LISTEN_PORT_9092_TCP_PROTO",
	} {
		c := Defaults()
		if err := c.ReadEnvironment([]string{name + "=tcp://10.0.0.1:9092"}); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"CAIRN_SERVICE", "CAIRN_SERVICE_HOSTS", "CAIRN_PORTS", "CAIRN_KAFKAPORT", "CAIRN_HOST", "CAIRN_LITSEN"} {
		c := Defaults()
		if err := c.ReadEnvironment([]string{name + "=x"}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAddressesAsPeopleHaveThem(t *testing.T) {
	for _, test := range []struct{ text, port, want, chroot string }{
		{"a:1", "", "a:1", ""},
		{" a:1, b:2 ,\tc:3,", "", "a:1 b:2 c:3", ""},
		{"a:1,b:2/kafka", "", "a:1 b:2", "/kafka"},
		{"a:1/kafka/x/,b:2/kafka/x", "", "a:1 b:2", "/kafka/x"},
		{"http://a:9600/", "", "a:9600", ""},
		{"PLAINTEXT://:9092", "", ":9092", ""},
		{"a,[::1],::1,fe80::1%eth0,b:2", "2181", "a:2181 [::1]:2181 [::1]:2181 [fe80::1%eth0]:2181 b:2", ""},
		{"a", "", "a", ""},
		{" , ", "2181", "", ""},
	} {
		got, chroot, err := Addresses(test.text, test.port)
		if err != nil || strings.Join(got, " ") != test.want || chroot != test.chroot {
			t.Errorf("%q: %q %q %v", test.text, got, chroot, err)
		}
	}
	for text, want := range map[string]string{"https://a:9600": "unsupported scheme https://", "a:1/x,b:2/y": "two different chroot paths, /x and /y"} {
		if _, _, err := Addresses(text, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
	c := Defaults()
	name := file(t, "join = [\"a:9601, \", \" http://b:9601/\"]\nhttp-listen = \"http://127.0.0.1:9600\"\nkafka-listen = \"127.0.0.1:9092/x\"")
	if err := errors.Join(c.ReadFile(name), c.Finish()); err != nil {
		t.Fatal(err)
	}
	one := Defaults()
	if err := errors.Join(one.ReadFile(file(t, "join = \"a:9601, b:9601,\"")), one.Finish()); err != nil || strings.Join(one.Join, " ") != "a:9601 b:9601" {
		t.Errorf("one text: %v %v", one.Join, err)
	}
	if strings.Join(c.Join, " ") != "a:9601 b:9601" || c.HTTPListen != "127.0.0.1:9600" || c.KafkaListen != "127.0.0.1:9092" || len(c.Ignored) != 1 {
		t.Errorf("%+v", c)
	}
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	const text = "data = \"/d\"\nlog-level = \"warn\"\n"
	wide := func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" }
	for name, saved := range map[string]string{
		"with a mark": "\xef\xbb\xbf" + text, "in UTF-16": wide(text), "on Windows": strings.ReplaceAll(text, "\n", "\r\n"), "on an old Mac": strings.ReplaceAll(text, "\n", "\r"),
	} {
		c := Defaults()
		if err := c.ReadFile(file(t, saved)); err != nil || c.Data != "/d" || c.LogLevel != "warn" {
			t.Errorf("%s: %+v %v", name, c, err)
		}
	}
	c := Defaults()
	if err := c.ReadFile(file(t, "lan = true\ndata = \"/donn\xe9es\"")); err == nil || !strings.Contains(err.Error(), "line 2 is not valid UTF-8") {
		t.Error(err)
	}
}

func TestSettingsThatOthersLeaveWithoutEffect(t *testing.T) {
	for text, want := range map[string]string{
		"lan = true\nkafka-advertise = \"a:1\"\n[kafka]\n\"log.retention.hours\" = 1": "",
		"zoo-cfg = \"z\"\nlan = true\n[kafka]\n\"log.retention.hours\" = 1":           "lan kafka",
		"zoo-cfg = \"z\"\nkafka-listen = \":9092\"\nkafka-advertise = \"a:1\"":        "",
		"roles = \"zookeeper\"\nkafka-listen = \":9092\"":                             "kafka-listen",
		"kafka-listen = \"\"\nkafka-advertise = \"a:1\"":                              "kafka-advertise",
		"roles = \"kafka\"\nlinearizable-reads = true":                                "linearizable-reads",
		"zookeeper-listen = \"\"\nlinearizable-reads = true":                          "linearizable-reads",
	} {
		c := Defaults()
		if err := errors.Join(c.ReadFile(file(t, text)), c.Finish()); err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, u := range c.Ignored {
			names = append(names, u.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%q: without effect are %q, want %q", text, got, want)
		}
	}
}

func TestMemoryBytes(t *testing.T) {
	for text, want := range map[string]uint64{"": 0, "512MiB": 512 << 20, "2GiB": 2 << 30, "100": 100, "500MB": 500e6, "1.5 gib": 3 << 29} {
		c := Config{Memory: text}
		if got, err := c.MemoryBytes(); err != nil || got != want {
			t.Errorf("%q: %d %v", text, got, err)
		}
	}
}

// A node's number is said as node or as node, in every place.
func TestNodeIsAnotherNameOfBox(t *testing.T) {
	const join = "join = [\"a:1\", \"b:1\", \"c:1\"]\n"
	for _, text := range []string{"node = 2\n", "box = 2\n"} {
		c := Defaults()
		if err := errors.Join(c.ReadFile(file(t, join+text)), c.Finish()); err != nil || c.NodeID != 2 || !c.Given("box") {
			t.Errorf("%s: %d %v", text, c.NodeID, err)
		}
	}
	c := Defaults()
	if err := errors.Join(c.ReadEnvironment([]string{"CAIRN_NODE=3", "CAIRN_JOIN=a:1,b:1,c:1"}), c.Finish()); err != nil || c.NodeID != 3 {
		t.Errorf("CAIRN_NODE: %d %v", c.NodeID, err)
	}
	if err := c.Set("node", "two"); err == nil || !strings.Contains(err.Error(), "node is \"two\"") {
		t.Error(err)
	}
}

func TestDiskTimeout(t *testing.T) {
	for text, valid := range map[string]bool{"": true, "1s": true, "1h": true, "0.01d": true, "0": false, "20": false, "999ms": false, "61m": false} {
		c := Defaults()
		c.DiskTimeout = text
		if err := c.Finish(); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestSlowRequests(t *testing.T) {
	for text, want := range map[string]time.Duration{"": 0, "0": 0, "500ms": 500 * time.Millisecond, "2s": 2 * time.Second} {
		c := Defaults()
		c.SlowRequests = text
		if got, err := c.SlowFrom(); err != nil || got != want {
			t.Errorf("%q: %v %v", text, got, err)
		}
	}
	for _, text := range []string{"500", "-1s", "soon"} {
		c := Defaults()
		c.SlowRequests = text
		if err := c.Finish(); err == nil || !strings.Contains(err.Error(), "500ms") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestOldNamesAreNotSuggested(t *testing.T) {
	for _, name := range []string{"bogus", "boxx", "completely-different"} {
		c := Defaults()
		for _, err := range []error{c.Set(name, "1"), c.ReadFile(file(t, name+" = 1"))} {
			if _, hint, _ := strings.Cut(fmt.Sprint(err), `"`+name+`"; `); hint == "" || strings.Contains(hint, "box") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

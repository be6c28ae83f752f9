//go:build security

package security

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cairn/test/harness"
)

// ruleBanner returns the commands in the banner of a machine's node, by their first word.
func ruleBanner(l *policyLAN, m int) (text string, commands map[string][]string) {
	harness.Until(l.t, "the banner", func() bool {
		log, _ := os.ReadFile(filepath.Join(l.home(m), "cairn.log"))
		text = string(log)
		return strings.Contains(text, "client-config")
	})
	commands = map[string][]string{}
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); strings.HasPrefix(line, "  ") {
			commands[words[0]] = append(commands[words[0]], line)
		}
	}
	return text, commands
}

// A new user starts a node with --lan, and connects from another machine with what the banner says.
func TestRuleBannerConnectsClients(t *testing.T) {
	l := newPolicyLAN(t, 1, func() []string {
		return []string{
			"TEST_CAIRN_PYTHON=" + harness.Download(t, "python_env paho", "$venv/bin/python"),
			"TEST_CAIRN_CLASSPATH=" + harness.Download(t, "need java openjdk-17-jdk-headless; kafka_jars", "$kafka_classpath"),
		}
	})
	if l == nil {
		return
	}
	began, path := time.Now(), harness.Path(t)
	l.start(1, harness.Binary(t), "--lan", "--mqtt-listen", ":1883")
	banner, commands := ruleBanner(l, 1)
	run := func(args ...string) string {
		t.Helper()
		out, err := l.client("", args...)
		harness.Must(t, err)
		return out
	}
	onNode := func(containing string, edits ...string) string {
		t.Helper()
		line := regexp.MustCompile(".*" + containing + ".*").FindString(strings.Join(commands["cairn"], ""))
		return run(l.on(1, path, "sh", "-c", strings.NewReplacer(edits...).Replace(line))...)
	}
	password := strings.TrimSpace(onNode("initial-password"))
	remote := func(script string) string {
		t.Helper()
		return run("env", "no_proxy=*", "PASSWORD="+password, "MQTT_PASSWORD="+password, "sh", "-ec", script)
	}
	onNode("produce")
	_, fingerprint, _ := strings.Cut(strings.TrimSpace(remote(commands["curl"][0]+commands["openssl"][0])), "=")
	if !strings.Contains(banner, "  "+fingerprint+"\n") || !strings.Contains(remote(commands["kcat"][0]), `topic "hello"`) {
		t.Errorf("the fingerprint %s or kcat's line is wrong in\n%s", fingerprint, banner)
	}
	l.file("client.properties", strings.Replace(onNode("client-config"), "PASSWORD", password, 1))
	java := `java -cp "$TEST_CAIRN_CLASSPATH" org.apache.kafka.tools.TopicCommand --list --command-config client.properties --bootstrap-server ` + l.host(1) + ":9092"
	if out := remote(java); !strings.Contains(out, "hello") {
		t.Errorf("Java lists %q", out)
	}
	l.file("cairn_settings.py", onNode("client-config", "java", "paho-mqtt"))
	remote(`"$TEST_CAIRN_PYTHON" -c 'import paho.mqtt.publish as p; from cairn_settings import settings; p.single("a", "from Paho", qos=1, retain=True, **settings)'`)
	if out := remote(strings.TrimSpace(commands["mosquitto_sub"][0]) + " -C 1 -W 60"); out != "from Paho\n" {
		t.Errorf("mosquitto_sub gets %q", out)
	}
	console := regexp.MustCompile(`https://[^/]+`).FindString(banner)
	remote(`curl -fs --cacert ca.pem --json "{\"user\":\"admin\",\"password\":\"$PASSWORD\"}" ` + console + "/api/v1/session")
	t.Logf("all clients have connected %v after the start", time.Since(began).Round(100*time.Millisecond))

	if policyMetadata(l.host(1)+":9092") == nil {
		t.Error("an anonymous client is served")
	}
	harness.Until(t, "the log has the remedy", func() bool {
		log, _ := ruleBanner(l, 1)
		if strings.Contains(log, password) {
			t.Fatal("the log has the password")
		}
		return strings.Contains(log, "another machine needs TLS and a login")
	})
}

// Without users, only the accounts that may open the Unix socket administer over loopback.
func TestRuleLocalAccounts(t *testing.T) {
	c := startCluster(t, harness.Config{})
	for uid, want := range map[string]string{"0": "200", "65534": "403"} {
		for path, want := range map[string]string{"/api/v1/users": want, "/commands/dump": want, "/metrics": "200"} {
			got := harness.Output(t, "", "setpriv", "--reuid", uid, "--regid", uid, "--clear-groups",
				"curl", "-so", "/dev/null", "-w", "%{http_code}", "--noproxy", "*", "http://"+c.Any().HTTP+path)
			if got != want {
				t.Errorf("user %s gets %s for %s, want %s", uid, got, path, want)
			}
		}
	}
}

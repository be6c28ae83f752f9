package main

import (
	"go/format"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cairn/engine/node"
)

// franzMain uses what client-config prints for franz-go.
const franzMain = `package main

import (
	"context"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	options, err := kafkaOptions()
	if err != nil {
		panic(err)
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: os.Args[1], Value: []byte("hello")}).FirstErr(); err != nil {
		panic(err)
	}
}
`

// A Go program is built with what is printed for it, and writes a record at each listener.
func TestClientConfigForGo(t *testing.T) {
	s := serveBox(t, map[string]string{"ssl.client.auth": "required", "listeners": "SSL://127.0.0.1:0,SASL_SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"})
	t.Setenv("CAIRN_DATA", s.data)
	const user = `a "b" \ é`
	if got := cairn("correct horse\n", "user", "create", user); got.code != exitOK {
		t.Fatalf("%+v", got)
	}
	if got := cairn("", "topic", "create", "t"); got.code != exitOK {
		t.Fatalf("%+v", got)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{"main.go": franzMain, "config.go": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	module, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir) // where the settings look for keys
	if got := cairn("", "user", "certificate", user); got.code != exitOK {
		t.Fatalf("%+v", got)
	}
	authority := cairn("", "cluster", "ca")
	if err := os.WriteFile(caFile, []byte(authority.out), 0o600); err != nil || authority.code != exitOK {
		t.Fatalf("%+v %v", authority, err)
	}
	if info, err := os.Stat(keyFile(user)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v", info, err)
	}
	if got := cairn("", "user", "certificate", user); got.code != exitFailed || !strings.Contains(got.errs, "exists") {
		t.Errorf("twice: %+v", got)
	}
	// cairn's own commands show the certificate too.
	said := cairn("", "client-config", "--user", user, "--for", "librdkafka", "--listener", "SSL").out
	_, at, _ := strings.Cut(said, "bootstrap.servers=")
	at, _, _ = strings.Cut(at, "\n")
	if got := cairn("", "topic", "list", "--bootstrap", at, "--ca", caFile, "--cert", keyFile(user)); got.code != exitOK {
		t.Errorf("%+v", got)
	}
	for _, listener := range []string{"", "SASL_PLAINTEXT", "PLAINTEXT", "SSL"} {
		args := []string{"client-config", "--user", user, "--for", "franz-go", "--listener", listener}
		got := cairn("", args...)
		if tidy, err := format.Source([]byte(got.out)); got.code != exitOK || err != nil || string(tidy) != got.out {
			t.Fatalf("%s: %d %s %v\n%s", listener, got.code, got.errs, err, got.out)
		}
		if err := os.WriteFile(filepath.Join(dir, "config.go"), []byte(got.out), 0o600); err != nil {
			t.Fatal(err)
		}
		build := exec.CommandContext(t.Context(), "go", "build", "-o", filepath.Join(dir, "client"), filepath.Join(dir, "main.go"), filepath.Join(dir, "config.go"))
		build.Dir = module
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("listener %q: %v\n%s\n%s", listener, err, out, got.out)
		}
		program := exec.CommandContext(t.Context(), filepath.Join(dir, "client"), "t")
		program.Env = []string{passwordVariable + "=correct horse"}
		if out, err := program.CombinedOutput(); err != nil {
			t.Errorf("listener %q: %v\n%s\n%s", listener, err, out, got.out)
		}
	}
}

func TestClientConfigForOthers(t *testing.T) {
	t.Parallel()
	brokers := []string{"10.0.0.1:9093", "[fd00::2]:9093"}
	sasl := kafkaSettings{node.KafkaListener{Name: "OUT", Protocol: "SASL_SSL", Mechanisms: []string{"SCRAM-SHA-512", "PLAIN"}, Brokers: brokers}, `é"\`}
	cert := kafkaSettings{node.KafkaListener{Name: "SSL", Protocol: "SSL", Certificate: true, OwnKeys: true, Brokers: brokers}, "anna"}
	open := kafkaSettings{node.KafkaListener{Name: "PLAINTEXT", Protocol: "PLAINTEXT", Brokers: brokers[:1]}, ""}
	for _, c := range []struct {
		client string
		of     kafkaSettings
		want   string // without comments
	}{
		{"java", sasl, `bootstrap.servers=10.0.0.1:9093,[fd00::2]:9093
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="\u00e9\\"\\\\" password="PASSWORD";
ssl.truststore.type=PEM
ssl.truststore.location=ca.pem
`},
		{"java", cert, `bootstrap.servers=10.0.0.1:9093,[fd00::2]:9093
security.protocol=SSL
ssl.truststore.type=PEM
ssl.truststore.location=ca.pem
ssl.keystore.type=PEM
ssl.keystore.location=anna.pem
`},
		{"java", open, "bootstrap.servers=10.0.0.1:9093\nsecurity.protocol=PLAINTEXT\n"},
		{"librdkafka", sasl, `bootstrap.servers=10.0.0.1:9093,[fd00::2]:9093
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.username=é"\
sasl.password=PASSWORD
ssl.ca.location=ca.pem
ssl.endpoint.identification.algorithm=https
`},
		{"librdkafka", cert, `bootstrap.servers=10.0.0.1:9093,[fd00::2]:9093
security.protocol=SSL
ssl.ca.location=ca.pem
ssl.endpoint.identification.algorithm=https
ssl.certificate.location=anna.pem
ssl.key.location=anna.pem
`},
		{"kafkajs", sasl, `const { readFileSync } = require('node:fs')

module.exports = {
  brokers: ["10.0.0.1:9093", "[fd00::2]:9093"],
  ssl: { ca: [readFileSync("ca.pem")] },
  sasl: { mechanism: "scram-sha-512", username: "é\"\\", password: process.env.KAFKA_PASSWORD },
}
`},
		{"kafka-python", sasl, `import os

settings = {
    "bootstrap_servers": ["10.0.0.1:9093", "[fd00::2]:9093"],
    "security_protocol": "SASL_SSL",
    "sasl_mechanism": "SCRAM-SHA-512",
    "sasl_plain_username": "é\"\\",
    "sasl_plain_password": os.environ["KAFKA_PASSWORD"],
    "ssl_cafile": "ca.pem",
}
`},
		{"kafka-python", cert, `settings = {
    "bootstrap_servers": ["10.0.0.1:9093", "[fd00::2]:9093"],
    "security_protocol": "SSL",
    "ssl_cafile": "ca.pem",
    "ssl_certfile": "anna.pem",
    "ssl_keyfile": "anna.pem",
}
`},
	} {
		var got strings.Builder
		for line := range strings.Lines(clientForms[c.client](c.of)) {
			if !strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "//") {
				got.WriteString(line)
			}
		}
		if got.String() != c.want {
			t.Errorf("%s at %s:\n%s\nwant\n%s", c.client, c.of.Name, &got, c.want)
		}
	}
}

func TestClientConfigForZooKeeper(t *testing.T) {
	t.Parallel()
	secure := zookeeperSettings{node.ZooKeeperListener{Servers: []string{"10.0.0.1:2182"}, TLS: true}, `a"b`}
	open := zookeeperSettings{node.ZooKeeperListener{Servers: []string{"10.0.0.1:2181", "10.0.0.2:2181"}}, ""}
	for _, c := range []struct {
		client string
		of     zookeeperSettings
		want   string
	}{
		{"kazoo", secure, `# ca.pem: the cluster's CA certificate, from ` + "`cairn cluster ca`" + `.
# The user must have been created with ` + "`cairn user create --zookeeper`" + `.
# Requires the pure-sasl package.
import os

settings = {
    "hosts": "10.0.0.1:2182",
    "sasl_options": {"mechanism": "DIGEST-MD5", "username": "a\"b", "password": os.environ["ZOOKEEPER_PASSWORD"]},
    "use_ssl": True,
    "ca": "ca.pem",
    "check_hostname": True,
}
`},
		{"kazoo", open, "settings = {\n    \"hosts\": \"10.0.0.1:2181,10.0.0.2:2181\",\n}\n"},
		{"zkcli", secure, `// CLIENT_JVMFLAGS='-Djava.security.auth.login.config=jaas.conf -Dzookeeper.fips-mode=false -Dzookeeper.client.secure=true ` +
			`-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty -Dzookeeper.ssl.trustStore.type=PEM ` +
			`-Dzookeeper.ssl.trustStore.location=ca.pem' zkCli.sh -server 10.0.0.1:2182
// ca.pem: the cluster's CA certificate, from ` + "`cairn cluster ca`" + `.
// The user must have been created with ` + "`cairn user create --zookeeper`" + `.
// This file is jaas.conf.
Client {
    org.apache.zookeeper.server.auth.DigestLoginModule required
    username="a\"b"
    password="PASSWORD";
};
`},
	} {
		if got := zookeeperForms[c.client](c.of); got != c.want {
			t.Errorf("%s:\n%s\nwant\n%s", c.client, got, c.want)
		}
	}
}

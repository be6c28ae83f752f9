package clientconfig

import (
	"strings"
	"testing"

	"cairn/engine/api"
)

func TestClientConfigForOthers(t *testing.T) {
	t.Parallel()
	brokers := []string{"10.0.0.1:9093", "[fd00::2]:9093"}
	sasl := kafkaSettings{api.KafkaListener{Name: "OUT", Protocol: "SASL_SSL", Mechanisms: []string{"SCRAM-SHA-512", "PLAIN"}, Brokers: brokers}, `é"\`}
	cert := kafkaSettings{api.KafkaListener{Name: "SSL", Protocol: "SSL", Certificate: true, OwnKeys: true, Brokers: brokers}, "anna"}
	open := kafkaSettings{api.KafkaListener{Name: "PLAINTEXT", Protocol: "PLAINTEXT", Brokers: brokers[:1]}, ""}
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
request.timeout.ms=10000
socket.connection.setup.timeout.ms=5000
`},
		{"java", cert, `bootstrap.servers=10.0.0.1:9093,[fd00::2]:9093
security.protocol=SSL
ssl.truststore.type=PEM
ssl.truststore.location=ca.pem
ssl.keystore.type=PEM
ssl.keystore.location=anna.pem
request.timeout.ms=10000
socket.connection.setup.timeout.ms=5000
`},
		{"java", open, "bootstrap.servers=10.0.0.1:9093\nsecurity.protocol=PLAINTEXT\n"},
		{"librdkafka", sasl, `bootstrap.servers=10.0.0.1:9093,[fd00::2]:9093
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.username=é"\
sasl.password=PASSWORD
ssl.ca.location=ca.pem
ssl.endpoint.identification.algorithm=https
socket.timeout.ms=10000
enable.idempotence=true
`},
		{"librdkafka", cert, `bootstrap.servers=10.0.0.1:9093,[fd00::2]:9093
security.protocol=SSL
ssl.ca.location=ca.pem
ssl.endpoint.identification.algorithm=https
ssl.certificate.location=anna.pem
ssl.key.location=anna.pem
socket.timeout.ms=10000
enable.idempotence=true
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
		for line := range strings.Lines(clientForms()[c.client](c.of)) {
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
	secure := zookeeperSettings{api.ZooKeeperListener{Servers: []string{"10.0.0.1:2182"}, TLS: true}, `a"b`}
	open := zookeeperSettings{api.ZooKeeperListener{Servers: []string{"10.0.0.1:2181", "10.0.0.2:2181"}}, ""}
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
		if got := zookeeperForms()[c.client](c.of); got != c.want {
			t.Errorf("%s:\n%s\nwant\n%s", c.client, got, c.want)
		}
	}
}

func TestClientConfigForOAuth(t *testing.T) {
	t.Parallel()
	all := api.Listeners{Kafka: []api.KafkaListener{{Name: "OUT", Protocol: "SASL_SSL", Mechanisms: []string{"OAUTHBEARER"}}}}
	for client, want := range map[string]string{"java": `clientId="app"`, "kcat": "sasl.oauthbearer.client.id=app\n", "kafkajs": ""} {
		got, err := For(all, client, "app", "")
		if (err != nil) != (want == "") || !strings.Contains(got.Text, want) || strings.Contains(got.Text, "PLAIN") {
			t.Errorf("%s: %s, %v", client, got.Text, err)
		}
	}
}

package clientconfig

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/auth"
)

// tokenURL is the placeholder for the OAuth server's token endpoint in the generated settings.
const tokenURL = "TOKEN_URL"

// kafkaSettings are the connection settings of a Kafka client, independent of its library.
type kafkaSettings struct {
	api.KafkaListener
	user string
}

// caFile is the name of the CA certificate file in the generated settings.
const caFile = "ca.pem"

// passwordVariable is the environment variable from which generated code reads the password.
const passwordVariable = "KAFKA_PASSWORD"

func (k kafkaSettings) login() bool { return len(k.Mechanisms) > 0 }
func (k kafkaSettings) tls() bool   { return strings.HasSuffix(k.Protocol, "SSL") }

// A machine that loses its power closes no connection, so clients wait for their timeouts. The settings
// for a cluster shorten those to these values, which still exceed the pauses of working SD cards.
const (
	requestTimeoutMs = "10000"
	connectTimeoutMs = "5000"
	timeoutsRemark   = "These timeouts shorten the wait for a machine that has lost its power or its network."
)

// failsOver reports whether the client has another broker to turn to.
func (k kafkaSettings) failsOver() bool { return len(k.Brokers) > 1 }

// mechanism returns the SASL mechanism to use. It prefers SCRAM-SHA-256, which all clients support.
func (k kafkaSettings) mechanism() string {
	for _, m := range []string{auth.ScramSHA256, auth.ScramSHA512, auth.Plain, auth.OAuthBearer} {
		if slices.Contains(k.Mechanisms, m) {
			return m
		}
	}
	return auth.Plain
}

// key returns the name of the file with the user's key and certificate, as `cairn user
// certificate` writes it.
func (k kafkaSettings) key() string { return strings.ReplaceAll(k.user, "/", "_") + ".pem" }

// remarks returns comment lines that describe the listener and the files that the settings need.
// The comment argument is the output language's comment marker, such as "#".
func (k kafkaSettings) remarks(comment string) string {
	var b strings.Builder
	note := func(format string, args ...any) { fmt.Fprintf(&b, comment+" "+format+"\n", args...) }
	note("Settings for Kafka listener %s.", k.Name)
	switch {
	case k.tls() && k.OwnKeys:
		note("%s: the certificate of the CA that signed the nodes' certificates.", caFile)
	case k.tls():
		note("%s: the cluster's CA certificate, from `cairn cluster ca`.", caFile)
	}
	if k.mechanism() == auth.OAuthBearer {
		note("%s: your OAuth server's token endpoint. The password is the OAuth client's secret.", tokenURL)
	}
	if k.Certificate {
		note("%s: the user's key and certificate, from `cairn user certificate`.", k.key())
	}
	return b.String()
}

// clientForms maps each Kafka client library to the function that renders its settings. Sources:
//   - java: CommonClientConfigs, SslConfigs and SaslConfigs of Apache Kafka;
//   - librdkafka: its CONFIGURATION.md, which also applies to kcat and confluent-kafka;
//   - kafkajs: docs/Configuration.md;
//   - kafka-python: KafkaClient.DEFAULT_CONFIG.
//
// test/suites/conformance/kafka/client-config tests the output with the real clients.
func clientForms() map[string]func(kafkaSettings) string {
	return map[string]func(kafkaSettings) string{
		"java": javaSettings, "librdkafka": librdkafkaSettings, "franz-go": franzSettings, "kafkajs": kafkajsSettings, "kafka-python": pythonSettings,
		"kcat": kcatSettings, "confluent-kafka": confluentSettings,
	}
}

func javaSettings(k kafkaSettings) string {
	lines := []string{"bootstrap.servers=" + strings.Join(k.Brokers, ","), "security.protocol=" + k.Protocol}
	if k.mechanism() == auth.OAuthBearer {
		const oauth = "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
		lines = append(lines, "sasl.mechanism="+auth.OAuthBearer, "sasl.login.callback.handler.class="+oauth+"LoginCallbackHandler",
			"# Kafka 4 also requires the JVM option -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+tokenURL,
			"sasl.oauthbearer.token.endpoint.url="+tokenURL,
			"sasl.jaas.config="+oauth+`LoginModule required clientId="`+property(jaasText(k.user))+`" clientSecret="PASSWORD";`)
	} else if k.login() {
		module := "scram.ScramLoginModule"
		if k.mechanism() == auth.Plain {
			module = "plain.PlainLoginModule"
		}
		quoted := jaasText(k.user)
		lines = append(lines, "sasl.mechanism="+k.mechanism(),
			"sasl.jaas.config=org.apache.kafka.common.security."+module+` required username="`+property(quoted)+`" password="PASSWORD";`)
	}
	if k.tls() {
		lines = append(lines, "ssl.truststore.type=PEM", "ssl.truststore.location="+caFile)
	}
	if k.Certificate {
		lines = append(lines, "ssl.keystore.type=PEM", "ssl.keystore.location="+property(k.key()))
	}
	if k.failsOver() {
		lines = append(lines, "# "+timeoutsRemark, "request.timeout.ms="+requestTimeoutMs, "socket.connection.setup.timeout.ms="+connectTimeoutMs)
	}
	return k.remarks("#") + strings.Join(lines, "\n") + "\n"
}

// property escapes a value for java.util.Properties, which reads Latin-1.
func property(value string) string {
	var b strings.Builder
	for _, r := range value {
		switch {
		case r == '\\':
			b.WriteString(`\\`)
		case r > 0xffff:
			r -= 0x10000
			fmt.Fprintf(&b, `\u%04x\u%04x`, 0xd800+r>>10, 0xdc00+r&0x3ff)
		case r > '~':
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// literal quotes a string as a literal that is valid in JavaScript, Python and Go.
func literal(text string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(text) // encoding a string cannot fail
	return strings.TrimSpace(b.String())
}

func literals(texts []string) string {
	list := make([]string, len(texts))
	for i, t := range texts {
		list[i] = literal(t)
	}
	return strings.Join(list, ", ")
}

func kafkajsSettings(k kafkaSettings) string {
	var b strings.Builder
	b.WriteString(k.remarks("//"))
	if k.tls() {
		b.WriteString("const { readFileSync } = require('node:fs')\n\n")
	}
	fmt.Fprintf(&b, "module.exports = {\n  brokers: [%s],\n", literals(k.Brokers))
	if k.tls() {
		own := ""
		if k.Certificate {
			own = fmt.Sprintf(", key: readFileSync(%[1]s), cert: readFileSync(%[1]s)", literal(k.key()))
		}
		fmt.Fprintf(&b, "  ssl: { ca: [readFileSync(%s)]%s },\n", literal(caFile), own)
	}
	if k.login() {
		fmt.Fprintf(&b, "  sasl: { mechanism: %s, username: %s, password: process.env.%s },\n", literal(strings.ToLower(k.mechanism())), literal(k.user), passwordVariable)
	}
	b.WriteString("}\n")
	return b.String()
}

func pythonSettings(k kafkaSettings) string {
	var b strings.Builder
	b.WriteString(k.remarks("#"))
	if k.login() {
		b.WriteString("import os\n\n")
	}
	set := func(name, value string) { fmt.Fprintf(&b, "    %q: %s,\n", name, value) }
	b.WriteString("settings = {\n")
	set("bootstrap_servers", "["+literals(k.Brokers)+"]")
	set("security_protocol", literal(k.Protocol))
	if k.login() {
		set("sasl_mechanism", literal(k.mechanism()))
		set("sasl_plain_username", literal(k.user))
		set("sasl_plain_password", fmt.Sprintf("os.environ[%q]", passwordVariable))
	}
	if k.tls() {
		set("ssl_cafile", literal(caFile))
	}
	if k.Certificate {
		set("ssl_certfile", literal(k.key()))
		set("ssl_keyfile", literal(k.key()))
	}
	b.WriteString("}\n")
	return b.String()
}

// franzSettings returns a Go source file, formatted as gofmt would format it.
func franzSettings(k kafkaSettings) string {
	var imports, body, options strings.Builder
	option := func(format string, args ...any) { fmt.Fprintf(&options, "\t\t"+format+",\n", args...) }
	if k.tls() {
		imports.WriteString("\t\"crypto/tls\"\n\t\"crypto/x509\"\n\t\"errors\"\n")
	}
	if k.tls() || k.login() {
		imports.WriteString("\t\"os\"\n")
	}
	if k.failsOver() {
		imports.WriteString("\t\"time\"\n")
	}
	if imports.Len() > 0 {
		imports.WriteString("\n")
	}
	imports.WriteString("\t\"github.com/twmb/franz-go/pkg/kgo\"\n")
	option("kgo.SeedBrokers(%s)", literals(k.Brokers))
	if k.tls() {
		fmt.Fprintf(&body, "\tca, err := os.ReadFile(%s)\n\tif err != nil {\n\t\treturn nil, err\n\t}\n", literal(caFile))
		body.WriteString("\troots := x509.NewCertPool()\n\tif !roots.AppendCertsFromPEM(ca) {\n\t\treturn nil, errors.New(\"no certificate to trust\")\n\t}\n")
		own := ""
		if k.Certificate {
			fmt.Fprintf(&body, "\tkey, err := tls.LoadX509KeyPair(%[1]s, %[1]s)\n\tif err != nil {\n\t\treturn nil, err\n\t}\n", literal(k.key()))
			own = ", Certificates: []tls.Certificate{key}"
		}
		option("kgo.DialTLSConfig(&tls.Config{RootCAs: roots%s})", own)
	}
	if k.login() {
		from, method := "scram", strings.ReplaceAll(strings.TrimPrefix(k.mechanism(), "SCRAM-"), "-", "")
		method = "As" + strings.Replace(method, "SHA", "Sha", 1) + "Mechanism"
		if k.mechanism() == auth.Plain {
			from, method = "plain", "AsMechanism"
		}
		fmt.Fprintf(&imports, "\t\"github.com/twmb/franz-go/pkg/sasl/%s\"\n", from)
		option("kgo.SASL(%s.Auth{User: %s, Pass: os.Getenv(%q)}.%s())", from, literal(k.user), passwordVariable, method)
	}
	if k.failsOver() { // a request's timeout is the sum of the first two
		options.WriteString("\t\t// " + timeoutsRemark + "\n")
		for _, name := range []string{"ProduceRequestTimeout", "RequestTimeoutOverhead", "DialTimeout"} {
			option("kgo.%s(5 * time.Second)", name)
		}
	}
	return k.remarks("//") + "package main\n\nimport (\n" + imports.String() + ")\n\nfunc kafkaOptions() ([]kgo.Opt, error) {\n" +
		body.String() + "\treturn []kgo.Opt{\n" + options.String() + "\t}, nil\n}\n"
}

// jaasText escapes a string for use between quotes in a JAAS file, which Java parses with
// StreamTokenizer.
func jaasText(s string) string { return strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) }

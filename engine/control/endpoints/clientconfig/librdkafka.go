package clientconfig

import (
	"fmt"
	"strings"

	"cairn/engine/auth"
)

// clientSetting is one name and value in a client's configuration.
type clientSetting struct{ name, value string }

// librdkafkaList returns the settings of librdkafka, which kcat and confluent-kafka pass through.
func librdkafkaList(k kafkaSettings) []clientSetting {
	list := []clientSetting{{"bootstrap.servers", strings.Join(k.Brokers, ",")}, {"security.protocol", k.Protocol}}
	switch {
	case k.mechanism() == auth.OAuthBearer: // KIP-768
		list = append(list, clientSetting{"sasl.mechanism", auth.OAuthBearer}, clientSetting{"sasl.oauthbearer.method", "oidc"},
			clientSetting{"sasl.oauthbearer.token.endpoint.url", tokenURL},
			clientSetting{"sasl.oauthbearer.client.id", k.user}, clientSetting{"sasl.oauthbearer.client.secret", "PASSWORD"})
	case k.login():
		list = append(list, clientSetting{"sasl.mechanism", k.mechanism()}, clientSetting{"sasl.username", k.user}, clientSetting{"sasl.password", "PASSWORD"})
	}
	if k.tls() { // before version 2.0, librdkafka does not verify host names by default
		list = append(list, clientSetting{"ssl.ca.location", caFile}, clientSetting{"ssl.endpoint.identification.algorithm", "https"})
	}
	if k.Certificate {
		list = append(list, clientSetting{"ssl.certificate.location", k.key()}, clientSetting{"ssl.key.location", k.key()})
	}
	if k.failsOver() {
		list = append(list, clientSetting{"socket.timeout.ms", requestTimeoutMs}, clientSetting{"enable.idempotence", "true"})
	}
	return list
}

func librdkafkaRemarks(k kafkaSettings) string {
	if !k.failsOver() {
		return k.remarks("#")
	}
	return k.remarks("#") + "# socket.timeout.ms shortens the wait for a machine that has lost its power or its network.\n" +
		"# With enable.idempotence, the retry of a producer repeats no record. A consumer ignores it.\n"
}

func librdkafkaSettings(k kafkaSettings) string {
	var b strings.Builder
	b.WriteString(librdkafkaRemarks(k))
	for _, s := range librdkafkaList(k) {
		fmt.Fprintf(&b, "%s=%s\n", s.name, s.value)
	}
	return b.String()
}

func kcatSettings(k kafkaSettings) string {
	return "# Pass this file to kcat with -F FILE, or save it as ~/.config/kcat.conf.\n" + librdkafkaSettings(k)
}

// confluentSettings returns a Python module for the package confluent-kafka.
func confluentSettings(k kafkaSettings) string {
	var b strings.Builder
	b.WriteString(librdkafkaRemarks(k))
	if k.login() {
		b.WriteString("import os\n\n")
	}
	b.WriteString("settings = {\n")
	for _, s := range librdkafkaList(k) {
		value := literal(s.value)
		if s.name == "sasl.password" || s.name == "sasl.oauthbearer.client.secret" {
			value = fmt.Sprintf("os.environ[%q]", passwordVariable)
		}
		fmt.Fprintf(&b, "    %q: %s,\n", s.name, value)
	}
	b.WriteString("}\n")
	return b.String()
}

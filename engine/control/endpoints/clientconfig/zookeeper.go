package clientconfig

import (
	"fmt"
	"strings"

	"cairn/engine/api"
)

// zookeeperSettings are the connection settings of a ZooKeeper client, independent of its library.
type zookeeperSettings struct {
	api.ZooKeeperListener
	user string // empty if the client does not authenticate
}

func (z zookeeperSettings) remarks(comment string) string {
	text := ""
	if z.TLS && z.OwnKeys {
		text += comment + " " + caFile + ": the certificate of the CA that signed the nodes' certificates.\n"
	} else if z.TLS {
		text += comment + " " + caFile + ": the cluster's CA certificate, from `cairn cluster ca`.\n"
	}
	if z.user != "" {
		text += comment + " The user must have been created with `cairn user create --zookeeper`.\n"
	}
	return text
}

// zookeeperForms maps each ZooKeeper client to the function that renders its settings. Sources: the
// arguments of KazooClient (2.11), and DigestLoginModule and ZKClientConfig of Apache ZooKeeper.
func zookeeperForms() map[string]func(zookeeperSettings) string {
	return map[string]func(zookeeperSettings) string{"kazoo": kazooSettings, "zkcli": zkcliSettings}
}

func kazooSettings(z zookeeperSettings) string {
	var b strings.Builder
	b.WriteString(z.remarks("#"))
	if z.user != "" {
		b.WriteString("# Requires the pure-sasl package.\nimport os\n\n")
	}
	fmt.Fprintf(&b, "settings = {\n    \"hosts\": %s,\n", literal(strings.Join(z.Servers, ",")))
	if z.user != "" {
		fmt.Fprintf(&b, "    \"sasl_options\": {\"mechanism\": \"DIGEST-MD5\", \"username\": %s, \"password\": os.environ[\"ZOOKEEPER_PASSWORD\"]},\n", literal(z.user))
	}
	if z.TLS {
		fmt.Fprintf(&b, "    \"use_ssl\": True,\n    \"ca\": %s,\n    \"check_hostname\": True,\n", literal(caFile))
	}
	b.WriteString("}\n")
	return b.String()
}

// zkcliSettings returns a JAAS file. A comment in the file has the zkCli.sh command line with the
// remaining settings.
func zkcliSettings(z zookeeperSettings) string {
	var flags []string
	if z.user != "" {
		// ZooKeeper 3.9.5 disables the DIGEST-MD5 client unless FIPS mode is off.
		flags = append(flags, "-Djava.security.auth.login.config=jaas.conf", "-Dzookeeper.fips-mode=false")
	}
	if z.TLS {
		flags = append(flags, "-Dzookeeper.client.secure=true", "-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
			"-Dzookeeper.ssl.trustStore.type=PEM", "-Dzookeeper.ssl.trustStore.location="+caFile)
	}
	text := "// CLIENT_JVMFLAGS='" + strings.Join(flags, " ") + "' zkCli.sh -server " + strings.Join(z.Servers, ",") + "\n" + z.remarks("//")
	if z.user == "" {
		return text
	}
	return text + "// This file is jaas.conf.\nClient {\n    org.apache.zookeeper.server.auth.DigestLoginModule required\n    username=\"" + jaasText(z.user) +
		"\"\n    password=\"PASSWORD\";\n};\n"
}

//go:build fleet

package fleet

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"cairn/test/harness"
)

const properties = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@%[1]s
controller.listener.names=CONTROLLER
inter.broker.listener.name=OWNER
listeners=CONTROLLER://%[1]s,OWNER://%[2]s,SITES://%[3]s
listener.security.protocol.map=CONTROLLER:PLAINTEXT,OWNER:PLAINTEXT,SITES:SASL_PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sites.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
log.dirs=%[4]s
log.cleaner.enable=false
`

// startKafka starts one node of Apache Kafka with ACLs. Further properties replace earlier ones.
func startKafka(t *testing.T, more ...string) *centre {
	owner, sites := harness.Address(t), harness.Address(t)
	file := harness.File(t, "server.properties", fmt.Sprintf(properties, harness.Address(t), owner, sites, t.TempDir())+strings.Join(more, "\n"))
	java := func(args ...string) []string {
		return append([]string{
			"java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=ERROR", "-Dlog4j2.StatusLogger.level=OFF", "-cp", kafkaJars + "/libs/*:" + os.Getenv("CLASSPATH"),
		}, args...)
	}
	harness.Output(t, "", java("kafka.tools.StorageTool", "format", "-t", "Y2Fpcm4tZmxlZXQtdGVzdA", "-c", file)...)
	harness.Spawn(t, java("kafka.Kafka", file)...)
	harness.Eventually(t, "Kafka's listener", func() error {
		c, err := net.Dial("tcp", sites)
		if err == nil {
			c.Close()
		}
		return err
	})
	c := &centre{
		Node: harness.NewCluster(t, harness.Config{Name: "laptop", Remote: true}).Nodes[0], t: t,
		flags: []string{"--bootstrap", owner}, addFlags: []string{"--centre", sites, "--config", "security.protocol=SASL_PLAINTEXT"},
	}
	harness.Eventually(t, "Kafka's start", func() error { _, err := c.run("fleet", "status"); return err })
	return c
}

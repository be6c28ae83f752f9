//go:build fleet

package fleet

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// These tests give Apache Kafka the restrictions of hosted services. The owner logs in on the sites'
// listener.

func TestCentreWithOnlySCRAMSHA512(t *testing.T) {
	c := startKafka(t, "allow.everyone.if.no.acl.found=true")
	client, err := kgo.NewClient(kgo.SeedBrokers(c.flags[1]))
	harness.Must(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).AlterUserSCRAMs(harness.Context(t), nil, []kadm.UpsertSCRAM{{User: "owner", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: harness.Password}})
	harness.Must(t, err)
	checkHostedCentre(t, c)
}

// segmentPolicy is a CreateTopicPolicy with Confluent Cloud's rules.
const segmentPolicy = `import org.apache.kafka.common.errors.PolicyViolationException;
public class SegmentPolicy implements org.apache.kafka.server.policy.CreateTopicPolicy {
  public void validate(RequestMetadata r) {
    if (Long.parseLong(r.configs().getOrDefault("segment.bytes", "104857600")) < 52428800)
      throw new PolicyViolationException("segment.bytes must be at least 52428800");
    if (r.configs().containsKey("compression.type"))
      throw new PolicyViolationException("compression.type is not editable");
  }
  public void configure(java.util.Map<String, ?> settings) {}
  public void close() {}
}`

func TestCentreWithOnlyPLAINAndLargeSegments(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("CLASSPATH", dir)
	harness.Output(t, "", "java", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none", "-d", dir, "-cp", clientsJar(t), harness.File(t, "SegmentPolicy.java", segmentPolicy))
	store, ca := filepath.Join(dir, "broker.p12"), filepath.Join(dir, "ca.pem")
	keytool := func(args ...string) {
		harness.Output(t, "", slices.Concat([]string{"keytool"}, args, []string{"-keystore", store, "-storepass", harness.Password})...)
	}
	host, _, _ := net.SplitHostPort(harness.Address(t))
	keytool("-genkeypair", "-keyalg", "EC", "-dname", "CN=centre", "-ext", "san=ip:"+host)
	keytool("-exportcert", "-rfc", "-file", ca)
	c := startKafka(t, "create.topic.policy.class.name=SegmentPolicy", "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS;User:owner;User:shop",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,OWNER:PLAINTEXT,SITES:SASL_SSL",
		"ssl.keystore.type=PKCS12", "ssl.keystore.location="+store, "ssl.keystore.password="+harness.Password,
		fmt.Sprintf("listener.name.sites.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_owner=%q user_shop=%[1]q;", harness.Password))
	c.addFlags = append(c.addFlags[:2], "--topic-only", "--centre-ca", ca, "--config=security.protocol=SASL_SSL",
		"--config=sasl.mechanism=PLAIN", "--config=sasl.username=shop", "--config=sasl.password="+harness.Password)
	checkHostedCentre(t, c, "--ca", ca)
	described, err := c.run("topic", "describe", "_fleet.status.a", "--json")
	harness.Must(t, err, contains(described, "52428800"))
}

func clientsJar(t *testing.T) string {
	jars, err := filepath.Glob(kafkaJars + "/libs/kafka-clients-*.jar")
	harness.Must(t, err)
	return strings.Join(jars, ":")
}

func checkHostedCentre(t *testing.T, c *centre, flags ...string) {
	c.flags = append(flags, "--bootstrap", c.addFlags[1], "--user", "owner", "--password-file", harness.File(t, "password", harness.Password))
	c.addFlags = append(c.addFlags, "--uplink", "sales")
	harness.Eventually(t, "the owner's login", func() error { _, err := c.run("fleet", "status"); return err })
	o := newOwner(c)
	second := &owner{centre: c, dir: filepath.Join(t.TempDir(), "second")}
	harness.Must(t, os.CopyFS(second.dir, os.DirFS(o.dir)))
	site := o.site("a", harness.Config{})
	second.order(o.push("[topic.sales]\npartitions = 1", "--all")...)
	o.order("diagnose", "a", "--to", filepath.Join(t.TempDir(), "a.tar.gz"))
	site.CLI("produce", "sales", "3 loaves")
	harness.Eventually(t, "the uplink", func() error {
		out, err := c.run("consume", "a.sales", "--from", "start", "--to-end")
		return errors.Join(err, contains(out, "3 loaves"))
	})
	o.await("a", "ok", `"config":"current"`)
}

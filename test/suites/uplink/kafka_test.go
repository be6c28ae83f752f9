//go:build uplink

package uplink

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/test/harness"
	"cairn/test/nodes/process"
)

// Kafka's listeners.
const (
	lanAddress    = lanHost + ":19001"
	wanAddress    = wanHost + ":19002"
	secureAddress = wanHost + ":19003" // SCRAM over TLS
)

// properties has the settings that differ from Kafka's defaults. They make a single node work, start
// again quickly, and forget producers promptly. Clients without a login may do everything.
const properties = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:19000
controller.listener.names=CONTROLLER
inter.broker.listener.name=LAN
listeners=CONTROLLER://127.0.0.1:19000,LAN://` + lanAddress + `,WAN://` + wanAddress + `,SECURE://` + secureAddress + `
listener.security.protocol.map=CONTROLLER:PLAINTEXT,LAN:PLAINTEXT,WAN:PLAINTEXT,SECURE:SASL_SSL
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.secure.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
ssl.keystore.type=PEM
ssl.keystore.location=DIR/key.pem
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
log.dirs=DIR/data
auto.create.topics.enable=false
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
log.cleaner.enable=false
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=6000
producer.id.expiration.check.interval.ms=1000
`

// kafka is one node of Apache Kafka behind the link.
type kafka struct {
	cluster
	link        *link
	dir         string
	certificate string // PEM
	process     process.Process
}

var shared *kafka

// central returns the Kafka that all tests share, with the link up.
func central(t testing.TB) *kafka {
	if shared == nil {
		l, err := openLink()
		harness.Must(t, err)
		shared = &kafka{link: l, dir: filepath.Join(os.TempDir(), "central")}
		shared.format(t)
	}
	k := shared
	k.link.reset()
	k.cluster = connect(t, lanAddress)
	harness.ShowLog(t, "Kafka", filepath.Join(k.dir, "kafka.log"))
	if !k.process.Running() {
		k.start()
	}
	return k
}

// format creates Kafka's files, in memory: another machine's writes would not slow cairn's disk.
func (k *kafka) format(t testing.TB) {
	harness.Must(t, os.MkdirAll(k.dir+"/data", 0o755), run("mount", "-t", "tmpfs", "tmpfs", k.dir+"/data"))
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "central"}, IPAddresses: []net.IP{net.ParseIP(wanHost)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	harness.Must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	k.certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
	harness.Must(t, err,
		os.WriteFile(k.dir+"/key.pem", append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), k.certificate...), 0o600),
		os.WriteFile(k.dir+"/server.properties", []byte(strings.ReplaceAll(properties, "DIR", k.dir)), 0o600),
		run(k.java("kafka.tools.StorageTool", "format", "-t", "Y2Fpcm4tdXBsaW5rLXRlcw", "-c", k.dir+"/server.properties")...))
}

// java returns a command line that is tuned for a quick start.
func (k *kafka) java(args ...string) []string {
	libs, _ := filepath.EvalSymlinks(kafkaJars + "/libs") // the class archive depends on the path
	return k.link.beyond(append([]string{
		"java", "-Xms128m", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xlog:cds*=off",
		"-Dlog4j2.level=ERROR", "-Dlog4j2.StatusLogger.level=OFF", "-cp", libs + "/*",
	}, args...)...)
}

// start starts Kafka and waits until it serves. The first start saves the loaded classes in the
// cache, which halves the cost of later starts.
func (k *kafka) start() {
	archive := kafkaJars + "/broker.jsa"
	if _, err := os.Stat(archive); err != nil {
		fresh := fmt.Sprint(archive, os.Getpid())
		k.spawn("-XX:ArchiveClassesAtExit=" + fresh)
		k.createTopic("warm-up", 1)
		k.produce("warm-up", 1, 0, 1)
		_ = k.process.Stop(k.process.PID(), harness.Timeout) // the JVM's exit status reports the signal
		harness.Must(k.t, os.Rename(fresh, archive))
	}
	k.spawn("-XX:SharedArchiveFile=" + archive)
}

func (k *kafka) spawn(option string) {
	harness.Must(k.t, k.process.Start(filepath.Join(k.dir, "kafka.log"), nil, k.java(option, "kafka.Kafka", k.dir+"/server.properties")...))
	harness.Eventually(k.t, "Kafka's start", func() error {
		if !k.process.Running() {
			k.t.Fatalf("Kafka has ended: %v", k.process.Exit())
		}
		brokers, err := k.admin.ListBrokers(harness.Within(k.t, 5*time.Second))
		return harness.Expect(len(brokers) == 1, "Kafka does not serve: %v", err)
	})
}

// addUser creates a user who has only the given rights on the topics with a prefix. It returns the
// connector settings with which that user logs in.
func (k *kafka) addUser(name, prefix string, rights ...kadm.ACLOperation) []string {
	ctx := harness.Context(k.t)
	users, err := k.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	harness.Must(k.t, err, users.Error())
	acls, err := k.admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:"+name).AllowHosts().Topics(prefix).
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(rights...))
	harness.Must(k.t, err)
	for _, acl := range acls {
		harness.Must(k.t, acl.Err)
	}
	return []string{
		"bootstrap.servers=" + secureAddress, "security.protocol=SASL_SSL", "ssl.truststore.certificates=" + k.certificate,
		"sasl.mechanism=SCRAM-SHA-512", "sasl.username=" + name, "sasl.password=" + password,
	}
}

const password = "horse-staple-7431"

// cutAfterNextBatch takes the link down when Kafka has appended the next batch to one of the topics,
// before the acknowledgement gets through. It calls write, and waits until the link is down.
func (k *kafka) cutAfterNextBatch(write func(), topics ...string) {
	var before int64
	harness.Eventually(k.t, "the end offsets", func() (err error) { before, err = k.end(topics...); return err })
	appended := func() bool {
		now, err := k.end(topics...)
		return err == nil && now > before
	}
	k.link.cutWhen.Store(&appended)
	write()
	harness.Promptly(k.t, 100*time.Millisecond, "the cut", func() error { return harness.Expect(k.link.down.Load(), "no batch arrives in %v", topics) })
}

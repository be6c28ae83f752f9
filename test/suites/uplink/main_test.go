//go:build uplink

package uplink

import (
	"flag"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"cairn/test/harness"
)

// The folders of Kafka's and MirrorMaker's jars. Each is empty if this run does not need it.
var kafkaJars, mirrorJars string

const fetchMirror = `maven_jars "mirror-$kafka_version" org.apache.kafka:connect-{mirror,runtime}:"$kafka_version"`

func TestMain(m *testing.M) {
	flag.Parse()
	if benchmark := flag.Lookup("test.bench").Value.String(); benchmark != "Baseline" {
		kafkaJars = harness.NeedDownload("TEST_KAFKA_JARS", "need java openjdk-17-jre-headless; kafka_jars", "$cache/kafka-$kafka_version")
		if benchmark != "" {
			mirrorJars = harness.NeedDownload("TEST_MIRROR_JARS", fetchMirror, "$cache/mirror-$kafka_version")
		}
	}
	harness.MainIsolated(m)
}

func run(args ...string) error {
	_, err := harness.Run(exec.Command(args[0], args[1:]...), "")
	return err
}

// mountMemory mounts a tmpfs on a new directory until the test ends.
func mountMemory(t testing.TB, dir, options string) {
	harness.Must(t, os.MkdirAll(dir, 0o700), syscall.Mount("tmpfs", dir, "tmpfs", 0, options))
	t.Cleanup(func() { harness.Must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

//go:build schemadata

package schemadata

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/test/harness"
)

// backUp returns the file of a full backup.
func (s *site) backUp(name string) string {
	file := s.Cluster.Dir + "/" + name
	s.CLI("backup", "--all", "--no-encryption", "--to", file)
	return file
}

// newID registers a subject with a field of the same name.
func (s *site) newID(subject string) int {
	s.t.Helper()
	var created struct{ ID int }
	harness.Must(s.t, json.Unmarshal([]byte(s.register(subject, record(subject), "--json")), &created))
	return created.ID
}

func TestRestoresGiveNoIDANewMeaning(t *testing.T) {
	old := start(t, "old", "kiln")
	withoutSchemas := old.backUp("empty")
	old.newID("litres")
	file := old.backUp("one")
	used := map[int]bool{1: true, old.newID("celsius"): true}
	for name, restore := range map[string][]string{
		"first": {file}, "second": {file}, "empty": {withoutSchemas}, "registry": {file, "--topic", "_schemas"}, "records": {file, "--topic", "kiln"},
	} {
		s := start(t, name)
		s.CLI(append([]string{"restore"}, restore...)...)
		id := s.newID("euros")
		s.Cluster.Restart()
		if used[id] || id < 100_000 || s.newID("pounds") != id+1 {
			t.Errorf("%s: the next ID is %d, after %v", name, id, used)
		}
		used[id] = true
		s.produce("kiln", "\x00\x00\x00\x00\x02"+"12345678\n") // from a producer that has cached the ID of celsius
		if got := s.browse("kiln"); !strings.Contains(got, "restored from a backup that lacks it") {
			t.Errorf("%s: %s", name, got)
		}
		if out, _ := s.TryCLI("", "doctor", "--json"); strings.Contains(out, "schemas-") {
			t.Errorf("%s: %s", name, out)
		}
		s.Cluster.Stop()
	}
}

// Earlier releases and further backups know only the topic.
func TestTheTopicRecordsSkippedIDs(t *testing.T) {
	old, s := start(t, "old"), start(t, "new")
	old.newID("litres")
	s.CLI("restore", old.backUp("file"))
	s.reports("cairn-highest-id", "consume", "_schemas", "--to-end", "--keys")
	s.CLI("schema", "alter", "lost", "--mode", "import")
	s.register("lost", record("celsius"), "--id", "2")
}

func TestAMirrorOfARestoredRegistry(t *testing.T) {
	const line = "{\"celsius\":21.5}\n"
	old, centre, s := start(t, "old"), start(t, "centre"), start(t, "site", "kiln")
	old.register("kiln-value", record("litres"))
	file := old.backUp("file")
	old.register("kiln-value", record("celsius"))
	s.link("schemas", "downlink", old, "topics=_schemas")
	s.reports("celsius", "schema", "get", "kiln-value")
	s.produce("kiln", line, "--schema", "kiln-value")

	centre.CLI("restore", file)
	centre.register("kiln-value", record("euros")) // version 2 again
	cluster, err := kadm.NewClient(centre.Cluster.Kafka()).BrokerMetadata(harness.Context(t))
	harness.Must(t, err)
	s.CLI("connect", "update", "schemas", "bootstrap.servers="+centre.Kafka, "remote.cluster.id="+cluster.Cluster)
	s.reports("link-mirror-refused", "doctor", "--json")
	s.decodes("kiln", line)

	s.deleteRegistry()
	s.Cluster.Restart()
	s.reports("euros", "schema", "get", "kiln-value")
	if got := s.browse("kiln"); !strings.Contains(got, "schema 2: not found") {
		t.Errorf("after a new copy: %s", got)
	}
}

// restoreWithUplink returns a site that has lost version 2 of the subject unit, which its centre
// has. The uplink is paused.
func restoreWithUplink(t *testing.T) (centre, s *site) {
	old, centre, s := start(t, "old"), start(t, "centre"), start(t, "site")
	old.register("unit", record("litres"))
	old.link("schemas", "uplink", centre, "topics=_schemas", "topic.template={topic}")
	centre.reports("litres", "schema", "get", "unit")
	file := old.backUp("file")
	old.register("unit", record("celsius"))
	centre.reports("celsius", "schema", "get", "unit")
	old.Cluster.Stop()

	s.CLI("restore", file)
	return centre, s
}

func TestAnUplinkOfARestoredRegistry(t *testing.T) {
	centre, s := restoreWithUplink(t)
	s.CLI("connect", "resume", "schemas")
	s.register("prices", record("euros"))
	s.reports("which the restore has lost", "doctor", "--json")
	s.CLI("schema", "alter", "unit", "--mode", "import", "--force")
	s.register("unit", record("celsius"), "--id", "2")
	centre.reports("euros", "schema", "get", "prices")
}

func TestAnUplinkAfterAVersionWasReused(t *testing.T) {
	centre, s := restoreWithUplink(t)
	id := strconv.Itoa(s.newID("unit"))
	s.CLI("connect", "resume", "schemas")
	s.reports("and then import the lost version with its ID and number", "doctor", "--json")
	s.CLI("schema", "alter", "unit", "--mode", "import", "--force")
	s.register("unit", record("unit"), "--id", id, "--version", "3")
	s.CLI("schema", "delete", "unit", "--version", "2")
	s.CLI("schema", "delete", "unit", "--version", "2", "--permanent")
	s.register("unit", record("celsius"), "--id", "2", "--version", "2")
	s.CLI("schema", "alter", "unit", "--mode", "readwrite")
	for _, registry := range []*site{s, centre} {
		registry.reports(`"name":"unit"`, "schema", "get", "--id", id)
		registry.reports("celsius", "schema", "get", "--id", "2")
		registry.reports("celsius", "schema", "get", "unit", "--version", "2")
	}
}

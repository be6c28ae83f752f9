//go:build site

package site

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/test/harness"
	"cairn/test/site/ledger"
)

// roundsPerBackup is small, so that faults hit running backups.
const roundsPerBackup = 5

// backups is a directory that outlasts the site. The connector usb writes to it.
type backups struct {
	directory, identity string
	table               string // for cairn.toml
}

func (s *site) prepareBackups() backups {
	usb := s.t.TempDir()
	harness.NewDiskInFile(s.t, usb, diskBytes) // backups would fail on a machine whose own disk is 95 % full
	b := backups{directory: filepath.Join(usb, "cairn"), identity: filepath.Join(s.Dir, "backup.key")}
	s.center.CLI("backup", "init", b.directory)
	secretFile := b.identity + ".secret"
	recipient := strings.TrimSpace(s.center.CLI("backup", "keygen", b.identity, "--signing-key-file", secretFile))
	secret, err := os.ReadFile(secretFile)
	harness.Must(s.t, err)
	b.table = fmt.Sprintf("[connector.usb]\ntype = 'backup'\ndirectory = %q\nrecipients = %q\n'signing.key' = %q\ninterval = '%v'\n",
		b.directory, recipient, strings.TrimSpace(string(secret)), roundsPerBackup*s.round)
	return b
}

// awaitScheduledBackup waits for a run that begins after the call, and returns the command that
// restores it.
func (s *site) awaitScheduledBackup() []string {
	s.t.Helper()
	var run map[string]any
	b, now := s.services.backups, time.Now()
	harness.Eventually(s.t, "a scheduled backup", func() error {
		var c api.Connector
		if err := s.Any().API("GET", "/connectors/usb", nil, &c); err != nil || len(c.Tasks) == 0 {
			return fmt.Errorf("the status is %+v (%v)", c, err)
		}
		run = c.Tasks[0].Details
		began, err := time.Parse(time.RFC3339, fmt.Sprint(run["last_time"]))
		return errors.Join(err, harness.Expect(began.After(now), "the status is %+v", c))
	})
	return []string{"restore", "--from", b.directory, "--identity", b.identity, "--series", fmt.Sprint(run["series"]), "--run", fmt.Sprint(run["last_run"])}
}

// rehearseRestore restores an idle site's next scheduled backup on a spare machine. That run builds on
// the increments from all faults, and must have exactly the site's records.
func (s *site) rehearseRestore() {
	spare := harness.StartCluster(s.t, harness.Config{Name: "spare", DiskBytes: diskBytes})
	command := s.awaitScheduledBackup()
	s.manage("pause", "usb")
	s.CLI("backup", "verify", s.services.backups.directory)
	spare.CLI(command...)
	spare.TLS = s.TLS
	client, topics := spare.Kafka(), append(slices.Sorted(maps.Keys(s.topics)), api.SchemasTopic)
	harness.Eventually(s.t, "the records of the scheduled backup", func() error {
		original, originalErr := s.read(s.local, "", topics...)
		restored, err := s.read(client, "", topics...)
		for _, topic := range topics {
			differences := ledger.Hop{In: original[topic], Out: ledger.IDs(restored[topic])}.Compare().Describe()
			err = errors.Join(err, harness.Expect(len(differences) == 0, "%s: %v", topic, differences))
		}
		return errors.Join(originalErr, err)
	})
}

package main

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node"
)

// Kafka's tools set a password for one SCRAM mechanism at a time.
func TestLoginOfAUserWithOnlySHA512(t *testing.T) {
	s := serveNode(t, map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "connection.failed.authentication.delay.ms": "0",
	})
	t.Setenv("CAIRN_DATA", s.data)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.at["kafka"].String()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	file := filepath.Join(t.TempDir(), "password")
	altered, err := kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "anna", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "correct horse"}})
	if err = cmp.Or(err, altered.Error(), os.WriteFile(file, []byte("correct horse"), 0o600)); err != nil {
		t.Fatal(err)
	}
	list := func(user string) string {
		got := cairn("", "topic", "list", "--user", user, "--password-file", file, "--bootstrap", s.at[node.KafkaLogin].String())
		return got.out + got.errs
	}
	if got := list("anna"); !strings.HasPrefix(got, "TOPIC") {
		t.Errorf("the login fails: %s", got)
	}
	if got := cairn("", "client-config", "--for", "kcat", "--user", "anna", "--listener", "SASL_PLAINTEXT"); !strings.Contains(got.errs, "no credential for SCRAM-SHA-256") {
		t.Errorf("client-config prints no note: %+v", got)
	}

	if got := list("bert"); !strings.Contains(got, "wrong user name or password") {
		t.Errorf("an unknown user: %s", got)
	}
	var failing sync.WaitGroup
	for range 12 {
		failing.Go(func() { list("bert") })
	}
	failing.Wait()
	if got := list("bert"); !strings.Contains(got, "too many failed logins") {
		t.Errorf("a throttled user: %s", got)
	}
}

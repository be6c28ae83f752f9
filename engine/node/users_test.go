package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/engine/auth"
	"cairn/engine/storage/datadir"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const loginAnywhere = "SASL_PLAINTEXT://127.0.0.1:0"

// awaitAccounts waits until every node has the given numbers of users and delegation tokens. A
// change is acknowledged once a majority has it, and a client may send its next request to any node.
func (s *servers) awaitAccounts(users, tokens int) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("every node has %d users and %d tokens", users, tokens), func() bool {
		return s.each(func(n *Node) bool {
			return len(n.accounts.Users.All()) == users && len(n.accounts.Tokens.Keys()) == tokens
		})
	})
}

// brokersSeen is how many brokers a client that logs in is told of.
func brokersSeen(t *testing.T, at net.Addr, m ...sasl.Mechanism) (int, error) {
	t.Helper()
	cl, err := kgo.NewClient(kafkaDialer, kgo.SeedBrokers(at.String()), kgo.SASL(m...), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	got, err := kadm.NewClient(cl).ListBrokers(ctx)
	return len(got), err
}

// A node has a listener whose clients log in, alone or beside one without, and says so to Kafka's
// tools. Mechanisms that were not asked for are not served.
//
// Settings: sasl.enabled.mechanisms.
func TestListenerWithLogin(t *testing.T) {
	t.Parallel()
	anna := scram.Auth{User: "anna", Pass: "correct horse"}
	for listeners, both := range map[string]bool{loginAnywhere: false, "PLAINTEXT://127.0.0.1:0," + loginAnywhere: true} {
		cfg := testConfig(t.TempDir())
		cfg.Kafka.Settings["listeners"], cfg.Kafka.Settings["sasl.enabled.mechanisms"] = listeners, "SCRAM-SHA-512"
		n := open(t, cfg)
		if err := n.accounts.Users.Create(t.Context(), "anna", anna.Pass, auth.NoRole, false); err != nil {
			t.Fatal(err)
		}
		at := n.Addresses()[KafkaLogin]
		if addresses := n.Addresses(); (addresses["kafka"] != nil) != both || addresses[KafkaLogin] != at {
			t.Errorf("%s: %v", listeners, addresses)
		}
		if seen, err := brokersSeen(t, at, anna.AsSha512Mechanism()); seen != 1 || err != nil {
			t.Errorf("%s: %d brokers, %v", listeners, seen, err)
		}
		if _, err := brokersSeen(t, at, anna.AsSha256Mechanism(), anna.AsSha512Mechanism()); err != nil {
			t.Errorf("a client that knows both: %v", err)
		}
		for _, m := range []sasl.Mechanism{anna.AsSha256Mechanism(), plain.Auth{User: anna.User, Pass: anna.Pass}.AsMechanism()} {
			if _, err := brokersSeen(t, at, m); !errors.Is(err, kerr.UnsupportedSaslMechanism) {
				t.Errorf("%s: %v", m.Name(), err)
			}
		}
		set := n.broker.Catalog().Settings
		if got := set.Text("listeners") + " " + set.Text("sasl.enabled.mechanisms"); got != listeners+" SCRAM-SHA-512" || len(n.broker.IgnoredSettings()) != 0 {
			t.Errorf("%s: described as %s, without effect: %v", listeners, got, n.broker.IgnoredSettings())
		}
		closeNode(t, n)
	}
}

// Where other machines come in by default, on a machine with a secret, they speak TLS and log in.
func TestPortThatAsksForALogin(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Kafka.Secure, cfg.Kafka.Settings["advertised.listeners"] = true, "PLAINTEXT://n1.example:19092"
	n := open(t, cfg)
	defer closeNode(t, n)
	listeners := n.broker.Listeners()
	if len(listeners) != 1 || listeners[0].Protocol != "SASL_SSL" || !listeners[0].RequiresLogin || listeners[0].AdvertisedHost != "n1.example" {
		t.Errorf("%+v", listeners)
	}
	if _, err := brokersSeen(t, n.Addresses()[KafkaLogin]); err == nil {
		t.Error("a stranger is served")
	}
}

// A listener without a login is opened by nobody who asks for a login alone, and an older build's
// data directory goes on as it was.
func TestLoginThatCannotBeHonoured(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		listeners, mechanisms string
		chosen                bool
		refused               string
	}{
		"an open listener beside it": {loginAnywhere, "PLAIN", true, "would open an unauthenticated listener"},
		"Kerberos":                   {loginAnywhere, "SCRAM-SHA-256,GSSAPI", false, "GSSAPI (Kerberos) is not supported"},
		"no login":                   {"PLAINTEXT://127.0.0.1:0", "PLAIN", false, "sasl.enabled.mechanisms: no listener uses SASL"},
	} {
		cfg := testConfig(t.TempDir())
		cfg.Kafka.Settings["listeners"], cfg.Kafka.Settings["sasl.enabled.mechanisms"], cfg.Kafka.ListenChosen = c.listeners, c.mechanisms, c.chosen
		if _, err := Open(cfg, testDeps()); err == nil || !strings.Contains(err.Error(), c.refused) {
			t.Errorf("%s: %v", name, err)
		}
	}
	cfg := testConfig(t.TempDir())
	cfg.Kafka.Settings["listeners"], cfg.Kafka.Settings["sasl.enabled.mechanisms"] = loginAnywhere, "PLAIN"
	if err := os.WriteFile(filepath.Join(cfg.Data, datadir.File), []byte("format = 1\nid = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := open(t, cfg)
	if named := fmt.Sprint(n.broker.IgnoredSettings()); n.Addresses()[KafkaLogin] != nil || !strings.Contains(named, "{listeners ") || !strings.Contains(named, "{sasl.enabled.mechanisms ") {
		t.Errorf("older data: %v, named: %s", n.Addresses()[KafkaLogin], named)
	}
	closeNode(t, n)
}

// Users are the cluster's: one that is made on a node logs in on the others, a new password counts
// there at once, and the connections of one that is deleted end there.
func TestUsersAreTheClusters(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokersWith(t, func(uint64) map[string]string { return map[string]string{"listeners": loginAnywhere} })
		here, there := s.nodes[1], s.nodes[3]
		as := func(password string) sasl.Mechanism {
			return scram.Auth{User: "anna", Pass: password}.AsSha256Mechanism()
		}
		if err := here.accounts.Users.Create(t.Context(), "anna", "correct horse", auth.NoRole, false); err != nil {
			t.Fatal(err)
		}
		s.eventually("the user logs in on another node", func() bool {
			seen, err := brokersSeen(t, there.Addresses()[KafkaLogin], as("correct horse"))
			return seen == 3 && err == nil
		})
		cl, err := kgo.NewClient(kafkaDialer, kgo.SeedBrokers(there.Addresses()[KafkaLogin].String()), kgo.SASL(as("correct horse")), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		if err := cl.Ping(t.Context()); err != nil {
			t.Fatal(err)
		}
		// The client stays connected: with its old password it could not come back.
		if err := here.accounts.Users.SetPassword(t.Context(), "anna", "battery staple"); err != nil {
			t.Fatal(err)
		}
		s.eventually("the old password counts no more", func() bool {
			_, err := brokersSeen(t, there.Addresses()[KafkaLogin], as("correct horse"))
			return errors.Is(err, kerr.SaslAuthenticationFailed)
		})
		if err := errors.Join(cl.Ping(t.Context()), here.accounts.Users.Delete(t.Context(), "anna")); err != nil {
			t.Fatal(err)
		}
		s.eventually("the connection of the deleted user ends", func() bool { return cl.Ping(t.Context()) != nil })
	})
}

// On an older build's data, settings that protect count once somebody says so.
func TestOlderDataEnforcesSettings(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.EnforceSettings, cfg.Kafka.Settings["listeners"] = true, loginAnywhere
	if err := os.WriteFile(filepath.Join(cfg.Data, datadir.File), []byte("format = 1\nid = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := open(t, cfg)
	defer closeNode(t, n)
	if listeners := n.broker.Listeners(); len(listeners) != 1 || !listeners[0].RequiresLogin || len(n.broker.IgnoredSettings()) != 0 {
		t.Errorf("%+v, without effect: %v", listeners, n.broker.IgnoredSettings())
	}
}

// A listener without TLS asks nobody for a certificate, whatever the settings of TLS say.
func TestPlainListenerIsOpenBesideCertificates(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	cfg.Kafka.Settings["listeners"], cfg.Kafka.Settings["ssl.client.auth"] = "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "required"
	n := open(t, cfg)
	defer closeNode(t, n)
	if listeners := n.broker.Listeners(); listeners[0].RequiresLogin || !listeners[1].RequiresLogin || n.Addresses()["kafka"] != listeners[0].Address {
		t.Errorf("%+v", listeners)
	}
}

// Who has changed a user sees the change at once.
func TestChangedUsersAreShown(t *testing.T) {
	t.Parallel()
	n := open(t, testConfig(t.TempDir()))
	defer closeNode(t, n)
	for i := range 100 {
		if err := n.accounts.Users.Create(t.Context(), "anna", "correct horse", auth.NoRole, false); err != nil {
			t.Fatal(err)
		}
		if _, ok := n.accounts.Users.Find("anna"); !ok {
			t.Fatalf("round %d: the new user is not there", i)
		}
		if err := n.accounts.Users.Delete(t.Context(), "anna"); err != nil {
			t.Fatal(err)
		}
		if _, ok := n.accounts.Users.Find("anna"); ok {
			t.Fatalf("round %d: the deleted user is still there", i)
		}
	}
}

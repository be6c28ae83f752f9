package node

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl/plain"

	"cairn/engine/auth"
	"cairn/platform/loopback"
)

func TestEveryPortUsesTheLoginBudget(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg := testConfig(t.TempDir())
	cfg.Kafka.Settings["listeners"], cfg.Kafka.Settings["sasl.enabled.mechanisms"] = loginAnywhere+",SSL://127.0.0.1:0", "PLAIN"
	n := open(t, cfg)
	defer closeNode(t, n)
	must(n.accounts.Users.Create(t.Context(), "anna", "correct-horse", auth.Admin, false))
	admitted := 0.0
	counted := func(what string) {
		t.Helper()
		before := admitted
		if admitted = (&servers{t: t, nodes: map[uint64]*Node{1: n}}).metric("cairn_login_wait_seconds_count"); admitted == before {
			t.Errorf("%s bypasses the budget", what)
		}
	}

	syslog, err := loopback.Address()
	must(err)
	connector := fmt.Sprintf(`{"name": "logs", "config": {"connector.class": "syslog", "topic": "logs", "protocols": "tls", "listen": %q}}`, syslog)
	response, err := http.Post("http://anna:correct-horse@"+n.Addresses()["http"].String()+"/connect/connectors", "application/json", strings.NewReader(connector))
	must(err)
	if must(response.Body.Close()); response.StatusCode != http.StatusCreated {
		t.Fatal(response.Status)
	}
	counted("HTTP Basic")
	listeners := n.broker.Listeners()
	for name, address := range map[string]string{
		"Kafka": listeners[1].Address.String(), "ZooKeeper": n.zookeeper.Addr().String(), "HTTP": n.Addresses()["http"].String(), "syslog": syslog,
	} {
		eventually(t, name+" over TLS", func() bool {
			c, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // the node is ours
			return err == nil && c.NetConn().Close() == nil
		})
		counted(name + " over TLS")
	}
	_, err = brokersSeen(t, listeners[0].Address, plain.Auth{User: "anna", Pass: "correct-horse"}.AsMechanism())
	must(err)
	counted("PLAIN")
}

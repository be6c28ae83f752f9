package main

import (
	"fmt"
	"net"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/platform/loopback"
)

func TestSetupRunsOnlyOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("bootstraps a cluster")
	}
	m, dir := newMembers(t, 1)[0], t.TempDir()
	link, err := loopback.Address()
	if err != nil {
		t.Fatal(err)
	}
	secret := writeFile(t, dir, "secret", expect(t, "", "cluster secret new", cli.ExitOK, "").out)
	m.flags = []string{
		"start", "--data", m.data, "--kafka-listen", m.kafka, "--http-listen", m.http, "--zookeeper-listen", "",
		"--secret-file", secret, "--expect", "1", "--link-listen", link, "--join", link,
	}
	m.start(t)
	t.Setenv("CAIRN_DATA", m.data)
	_, port, _ := net.SplitHostPort(m.http)
	setup := "kubernetes setup admin --json --node " + link + " --http-port " + port + " --secret-file " + secret
	const password = "correct horse"
	expect(t, password, setup, cli.ExitOK, `"changed":true`)
	state := func() string {
		return expect(t, "", "user list", cli.ExitOK, "").out + fmt.Sprint(expect(t, "", "security status --json", cli.ExitOK, "policy").rows(t)[0]["policy"])
	}
	for _, change := range []string{"user create anna --role admin", "user role admin viewer", "user delete admin", "security disable"} {
		expect(t, password, change, cli.ExitOK, "")
		before := state()
		if expect(t, password, setup, cli.ExitOK, `"changed":false`); state() != before {
			t.Errorf("after %s, the setup has changed\n%s\nto\n%s", change, before, state())
		}
	}
}

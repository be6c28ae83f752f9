package main

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/platform/loopback"
	"cairn/platform/unixsocket"
)

func TestStatusDuringBootstrap(t *testing.T) {
	withoutContexts(t)
	members := newMembers(t, 3)
	secret := writeFile(t, t.TempDir(), "secret", expect(t, "", "cluster secret new", cli.ExitOK, "").out)
	var links []string
	for _, m := range members {
		link, err := loopback.Address()
		if err != nil {
			t.Fatal(err)
		}
		links = append(links, link)
		m.flags = []string{
			"start", "--data", m.data, "--kafka-listen", m.kafka, "--http-listen", m.http, "--zookeeper-listen", "",
			"--secret-file", secret, "--expect", "3", "--link-listen", link, "--join", strings.Join(links, ","),
		}
	}
	poll, deadline := time.Tick(20*time.Millisecond), time.After(time.Minute)
	until := func(what string, holds func() bool) {
		for !holds() {
			select {
			case <-poll:
			case <-deadline:
				t.Fatal("timed out waiting for", what)
			}
		}
	}
	start := func(m *member) {
		m.start(t)
		until("the socket", func() bool { _, err := os.Stat(unixsocket.Paths(m.data)[0]); return err == nil })
	}
	start(members[0])
	t.Setenv("CAIRN_DATA", members[0].data)
	expect(t, "", "cluster status", cli.ExitFailed, "belongs to no cluster yet")
	err := cli.LocalSocket(unixsocket.Paths(members[0].data)[0]).Console().CallWithin(t.Context(), time.Minute, http.MethodPost, "/api/v1/cluster/drain", struct{}{}, nil)
	if refused, ok := errors.AsType[*cli.StatusError](err); !ok || refused.Status != http.StatusServiceUnavailable {
		t.Errorf("a drain gets %v, which the preStop hook would not retry", err)
	}
	if testing.Short() {
		return
	}
	expect(t, "", "topic list", cli.ExitUnready, "belongs to no cluster yet")
	start(members[1])
	start(members[2])
	until("a healthy cluster", func() bool {
		healthy := true
		for _, m := range members {
			t.Setenv("CAIRN_DATA", m.data)
			got := cairn("", "cluster", "status")
			if strings.Contains(got.errs, "reject") || strings.Contains(got.errs, "dial unix") {
				t.Fatal(got.errs)
			}
			healthy = healthy && got.code == cli.ExitOK
		}
		return healthy
	})
}

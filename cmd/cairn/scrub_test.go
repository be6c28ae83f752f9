package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestScrub(t *testing.T) {
	const (
		old     = `{"path":"/d/old.index","state":"repaired","detail":"rebuilt from the log"}`
		fresh   = `{"partition":"t-0","path":"/d/0.log","state":"repaired","detail":"copied from node 2"}`
		lost    = `{"partition":"t-0","path":"/d/7.quarantine","state":"lost","detail":"lost offset 7"}`
		started = `{"nodes":[{"node":1,"running":true,"requested":true,"damage":[` + old + `]}]}`
	)
	ended := func(fields string) string { return `{"nodes":[{"node":1,"passes":1,` + fields + `}]}` }
	for name, c := range map[string]struct {
		args         []string
		start, polls string
		code         int
		out          string
	}{
		"clean":       {nil, started, ended(`"damage":[` + old + `]`), cli.ExitOK, "no corruption found"},
		"repaired":    {[]string{"t"}, started, ended(`"damage":[` + fresh + `,` + old + `]`), cli.ExitOK, "node 1: repaired corruption in partition t-0"},
		"lost":        {nil, started, ended(`"damage":[` + lost + `]`), cli.ExitFailed, "`cairn scrub --accept-loss t` clears this report"},
		"accepted":    {[]string{"--accept-loss", "t"}, started, ended(`"accepted":[` + lost + `]`), cli.ExitOK, "loss accepted in partition t-0: lost offset 7"},
		"znodes":      {[]string{"--accept-loss", "--znodes"}, ended(`"accepted":[` + lost + `]`), "", cli.ExitOK, "loss accepted in /d/7.quarantine"},
		"only znodes": {[]string{"--znodes"}, "", "", cli.ExitUsage, "requires --accept-loss"},
		"other topic": {[]string{"u"}, started, ended(`"damage":[` + lost + `]`), cli.ExitOK, "no corruption found"},
		"skipped":     {nil, started, ended(`"skipped_partitions":2`), cli.ExitFailed, "offline or still corrupt: 2"},
		"restarted":   {nil, started, `{"nodes":[{"node":1}]}`, cli.ExitFailed, "restarted during the scrub"},
		"refused":     {nil, `{"nodes":[{"node":1,"error":"busy"}]}`, ended(`"bytes":1`), cli.ExitFailed, "node 1: not verified: busy"},
		"no topic":    {[]string{"--accept-loss"}, "", "", cli.ExitUsage, "specify a topic"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var polls atomic.Int32
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/api/v1/scrub" || polls.Add(1) == 1:
					_, _ = io.WriteString(w, c.start)
				default:
					_, _ = io.WriteString(w, c.polls)
				}
			}))
			defer node.Close()
			got := cairn("", append([]string{"scrub", "--http", strings.TrimPrefix(node.URL, "http://")}, c.args...)...)
			if got.code != c.code || !strings.Contains(got.out+got.errs, c.out) || strings.Contains(got.out, "old.index") {
				t.Errorf("exit %d, %q, %q", got.code, got.out, got.errs)
			}
		})
	}
}

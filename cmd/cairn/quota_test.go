package main

import (
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// Quotas are set, listed and removed without Kafka's tools.
func TestQuotas(t *testing.T) {
	s := serveNode(t)
	t.Setenv("CAIRN_DATA", s.data)
	at := " --bootstrap " + s.at["kafka"].String()
	for _, step := range []struct {
		line    string
		code    int
		reports string
	}{
		{"quota list", cli.ExitOK, "QUOTA"},
		{"quota set sensor-7 producer_byte_rate=100000 request_percentage=12.5", cli.ExitOK, "user sensor-7 is now limited."},
		{"quota set * consumer_byte_rate=5 --client-id web", cli.ExitOK, "user *, client-id web is now limited."},
		{"quota set --ip * connection_creation_rate=10", cli.ExitOK, "ip * is now limited."},
		{"quota set --ip * producer_byte_rate=10", cli.ExitFailed, "Invalid configuration key"},
		{"quota set sensor-7", cli.ExitUsage, "specify at least one quota"},
		{"quota set producer_byte_rate=10", cli.ExitUsage, "specify a user"},
		{"quota set sensor-7 bytes=10", cli.ExitUsage, "one of producer_byte_rate"},
		{"quota set sensor-7 producer_byte_rate=1M", cli.ExitUsage, "want QUOTA=NUMBER"},
		{"quota list" + at, cli.ExitOK, "sensor-7  -          -   producer_byte_rate        100000\n"},
		{"quota list", cli.ExitOK, "*         web        -   consumer_byte_rate        5\n"},
		{"quota remove sensor-7 request_percentage", cli.ExitOK, "no longer limited by request_percentage"},
		{"quota remove sensor-7 speed", cli.ExitUsage, `unknown quota "speed"`},
		{"quota remove sensor-7", cli.ExitOK, "user sensor-7 is no longer limited"},
		{"quota remove --ip *", cli.ExitOK, "ip * is no longer limited"},
		{"quota remove * --client-id web", cli.ExitOK, ""},
	} {
		got := cairn("", strings.Fields(step.line)...)
		if got.code != step.code || !strings.Contains(got.out+got.errs, step.reports) {
			t.Errorf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.reports)
		}
	}
	if rows := cairn("", "quota", "list", "--json").rows(t); len(rows) != 0 {
		t.Errorf("left: %v", rows)
	}
}

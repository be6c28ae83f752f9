package main

import (
	"strings"
	"testing"
)

// Quotas are set, listed and removed without Kafka's tools.
func TestQuotas(t *testing.T) {
	s := serveBox(t)
	t.Setenv("CAIRN_DATA", s.data)
	at := " --bootstrap " + s.at["kafka"].String()
	for _, step := range []struct {
		line string
		code int
		says string
	}{
		{"quota list", exitOK, "QUOTA"},
		{"quota set sensor-7 producer_byte_rate=100000 request_percentage=12.5", exitOK, "user sensor-7 is now limited."},
		{"quota set * consumer_byte_rate=5 --client-id web", exitOK, "user *, client-id web is now limited."},
		{"quota set --ip * connection_creation_rate=10", exitOK, "ip * is now limited."},
		{"quota set --ip * producer_byte_rate=10", exitFailed, "Invalid configuration key"},
		{"quota set sensor-7", exitUsage, "specify at least one quota"},
		{"quota set producer_byte_rate=10", exitUsage, "specify a user"},
		{"quota set sensor-7 bytes=10", exitUsage, "one of producer_byte_rate"},
		{"quota set sensor-7 producer_byte_rate=1M", exitUsage, "want QUOTA=NUMBER"},
		{"quota list" + at, exitOK, "sensor-7  -          -   producer_byte_rate        100000\n"},
		{"quota list", exitOK, "*         web        -   consumer_byte_rate        5\n"},
		{"quota remove sensor-7 request_percentage", exitOK, "no longer limited by request_percentage"},
		{"quota remove sensor-7 speed", exitUsage, `unknown quota "speed"`},
		{"quota remove sensor-7", exitOK, "user sensor-7 is no longer limited"},
		{"quota remove --ip *", exitOK, "ip * is no longer limited"},
		{"quota remove * --client-id web", exitOK, ""},
	} {
		got := cairn("", strings.Fields(step.line)...)
		if got.code != step.code || !strings.Contains(got.out+got.errs, step.says) {
			t.Errorf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.says)
		}
	}
	if rows := cairn("", "quota", "list", "--json").rows(t); len(rows) != 0 {
		t.Errorf("left: %v", rows)
	}
}

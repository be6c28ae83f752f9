package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
)

const oldReadings, importReadings = "day;clock;v\n14.03.2020;10:00;1\n14.03.2020;11:00;2\n", " --file - --time-field day --time-field clock"

func TestProduceGivesRecordsTheirOwnTime(t *testing.T) {
	t.Parallel()
	serveNode(t).report([]step{
		{in: oldReadings, line: "produce h --dry-run --time-zone Europe/Berlin" + importReadings, out: []string{`2020-03-14T09:00:00Z {"day"`}},
		{in: oldReadings, line: "produce h --dry-run --json" + importReadings, out: []string{`"timestamp":1584180000000`}},
		{in: oldReadings, line: "produce h --time-zone +01:00" + importReadings, errs: "created topic h with retention.ms=-1"},
		{line: "consume h --to-end --json", out: []string{`"timestamp":1584176400000`, `"timestamp":1584180000000`}},
		{line: "topic describe h", out: []string{"retention.ms -1"}},
		{in: `{"t":1584176400}`, line: "produce s --input-format jsonl --time-field t", errs: "created topic s with retention.ms=-1"},
		{in: "t\n01/02/2026\n", line: "produce never --file - --time-field t", code: cli.ExitFailed, errs: "line 2: --time-field"},
		{in: "t\n2200-01-01\n", line: "produce never --file - --time-field t", code: cli.ExitFailed, errs: "is in the future"},
		{line: "topic create never"},
		{line: "produce h x --time-field t", code: cli.ExitUsage, errs: "--time-field requires --file"},
		{line: "produce h --file - --time-zone UTC", code: cli.ExitUsage, errs: "--time-zone requires --time-field"},
		{line: "produce h --time-zone Berlin" + importReadings, code: cli.ExitUsage, errs: "such as Europe/Berlin"},
		{line: "produce h --time-format dd.MM.yyyy" + importReadings, code: cli.ExitUsage, errs: "strftime"},
	})
}

func TestProduceSaysWhenHistoryExpires(t *testing.T) {
	t.Parallel()
	const export = `{"topic":"t","partition":0,"offset":0,"timestamp":1000,"key":null,"value":"v"}`
	in := func(d time.Duration) string { return fmt.Sprintf("t\n%d\n", time.Now().Add(d).Unix()) }
	serveNode(t, map[string]string{"log.retention.hours": "48"}).report([]step{
		{in: in(-72 * time.Hour), line: "produce older --file - --time-field t", errs: "the default of 2 days"},
		{in: in(-time.Hour), line: "produce recent --file - --time-field t", errs: "created topic recent (retention: 2 days)"},
		{in: oldReadings, line: "produce recent" + importReadings, errs: "is 2 days; to keep them longer, run `cairn topic alter recent --config retention.ms=-1`"},
		{in: `{"t":1584176400}`, line: "produce recent --input-format jsonl --time-field t", errs: "the imported records expire from "},
		{in: oldReadings, line: "produce limited --allow-expired" + importReadings, errs: "created topic limited (retention: 2 days)"},
		{in: export, line: "produce fresh --file -", errs: "`cairn topic alter fresh --config retention.ms=-1`"},
		{in: export, line: "produce recent --file -", errs: "the imported records expire from "},
		{in: in(3 * time.Hour), line: "produce recent --file - --time-field t", code: cli.ExitFailed, errs: "the 1 hour that message.timestamp.after.max.ms"},
		{line: "topic alter recent --config retention.ms=-1 --config message.timestamp.before.max.ms=1d"},
		{in: oldReadings, line: "produce recent" + importReadings, code: cli.ExitFailed, errs: "line 2: the time 2020-03-14T10:00:00Z is older than the 1 day"},
		{line: "topic alter recent --config message.timestamp.type=LogAppendTime"},
		{in: oldReadings, line: "produce recent" + importReadings, code: cli.ExitFailed, errs: "message.timestamp.type=CreateTime"},
	})
}

func TestProduceCreatesNoTopicForHistoryIfAutomaticCreationIsOff(t *testing.T) {
	t.Parallel()
	serveNode(t, map[string]string{"auto.create.topics.enable": "false"}).report([]step{
		{in: oldReadings, line: "produce h" + importReadings, code: cli.ExitFailed, errs: "`cairn topic create h --config retention.ms=-1`"},
		{line: "topic create h --config retention.ms=-1"},
		{in: oldReadings, line: "produce h" + importReadings, errs: "2 records acknowledged"},
	})
}

func TestProduceSaysThatItCreatedATopic(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	for i, line := range []string{"produce sensrs x", "produce sensrs x", "produce other x --quiet"} {
		if r := s.do("", line); r.code != cli.ExitOK || r.out != "" || strings.Contains(r.errs, "cairn: created topic ") != (i == 0) {
			t.Errorf("%s, command %d: exit %d\n%s%s", line, i+1, r.code, r.out, r.errs)
		}
	}
}

func TestProduceAssumesTheDefaultRetentionIfItMayNotReadTheSettings(t *testing.T) {
	s := serveNode(t, map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
	t.Setenv("CAIRN_DATA", s.data)
	expect(t, "", "topic create h", cli.ExitOK, "")
	expect(t, "", "acl allow ANONYMOUS write --topic h", cli.ExitOK, "")
	line := "produce h --bootstrap " + s.at["kafka"].String() + importReadings
	expect(t, oldReadings, line, cli.ExitOK, "needs DescribeConfigs")
}

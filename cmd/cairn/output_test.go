package main

import (
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestConfirmationsAndKafkaErrors(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{{line: "topic create t u"}, {line: "group reset g --topic t --to start"}, {line: "zk create /a/b -p"}})
	kafka := " at " + s.address("bootstrap") + ".\n"
	for _, c := range [][2]string{
		{"topic create t", "cairn: create topic t: Topic 't' already exists (TOPIC_ALREADY_EXISTS)\n"},
		{"topic alter t --config retention.ms=8d", "Changed 1 setting of topic t" + kafka},
		{"group alter g --config consumer.session.timeout.ms=50s", "Changed 1 setting of group g" + kafka},
		{"group delete g", "Deleted group g" + kafka},
		{"topic delete t v", "Deleted topic t" + kafka + "cairn: delete topic v: The topic or partition does not exist (UNKNOWN_TOPIC_OR_PARTITION)\n"},
		{"zk rm /a -r", "Deleted znode /a and its descendants at " + s.address("servers") + ".\n"},
	} {
		if r := s.do("", c[0]); r.out != "" || r.errs != c[1] {
			t.Errorf("%+v, want only %q", r, c[1])
		}
	}
	if r := s.do("", "topic delete u --json"); r.errs != "" || r.rows(t)[0]["deleted"] != true {
		t.Errorf("%+v", r)
	}
	s.report([]step{{line: "acl allow anna read --topic t", code: cli.ExitFailed, errs: "`cairn security enable`"}})
}

func TestIfNotExists(t *testing.T) {
	withoutContexts(t)
	s := serveNode(t)
	t.Setenv("CAIRN_DATA", s.data)
	const password = "correct horse\n"
	for _, line := range []string{
		"topic create t -p 2 -r 1", "zk create /a x", "connect create own --type node-log topic=logs --paused",
		"transform create hot --from t --to u --jq . --paused", "user create anna",
	} {
		if r := expect(t, password, line+" --if-not-exists", cli.ExitOK, ""); r.out == "" {
			t.Errorf("%+v, want a result", r)
		}
		expect(t, password, line, cli.ExitFailed, "already exists")
		if r := expect(t, password, line+" --if-not-exists", cli.ExitOK, "already exists on this machine's cluster"); r.out != "" {
			t.Errorf("%+v, want no result", r)
		}
		expect(t, password, line+" --if-not-exists --json", cli.ExitOK, `"created":false`)
	}
	expect(t, "", "topic create t v -p 3 --if-not-exists", cli.ExitOK, "Created topic v with 3 partitions")
	expect(t, "", "topic list --json", cli.ExitOK, `{"partitions":2,"replicas":1,"topic":"t"}`)
	expect(t, "", "topic create w -r 3 --if-not-exists", cli.ExitFailed, "INVALID_REPLICATION_FACTOR")
	expect(t, "", "connect create hot --type node-log topic=logs --if-not-exists", cli.ExitFailed, "already exists")
	expect(t, "", "transform create own --from t --to u --jq . --if-not-exists", cli.ExitFailed, "already exists")
	expect(t, "", "zk create /b -s --if-not-exists", cli.ExitUsage, "cannot be combined")
}

func TestJSONNamesItsSubject(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{
		{line: "topic create a b --config retention.ms=1d"}, {line: "produce a x"},
		{line: "topic describe a c", code: cli.ExitFailed, errs: "describe topic c: the topic does not exist"},
		{line: "broker describe --all --json", out: []string{`"broker":1,`}},
		{line: "cluster ca --json", out: []string{`{"pem":"-----BEGIN CERTIFICATE-----\n`}},
	})
	topics := ""
	for _, row := range s.do("", "topic describe a b --json").rows(t) {
		name, _ := row["topic"].(string)
		topics += name
	}
	if topics != "aabb" { // a partition and a setting each
		t.Errorf("the rows are about %q", topics)
	}
	file := filepath.Join(s.data, "topics", "a-0", "00000000000000000000.log")
	if rows := cairn("", "dump", file, "--json").rows(t); len(rows) != 1 || rows[0]["file"] != file {
		t.Errorf("dump: %v", rows)
	}
	line := "client-config --for java --address " + s.address("http")
	text := expect(t, "", line, cli.ExitOK, "bootstrap.servers").out
	if rows := cairn("", strings.Fields(line+" --json")...).rows(t); len(rows) != 1 || rows[0]["text"] != text {
		t.Errorf("client-config: %v", rows)
	}
}

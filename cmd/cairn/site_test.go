package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/server"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/unixsocket"
)

// siteNode starts a node that enforces ACLs. want runs a command through its socket.
func siteNode(t *testing.T) (s *testNode, want func(line, in string, code int, parts ...string) string) {
	s = serveNode(t, map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
	t.Setenv("CAIRN_DATA", s.data)
	return s, func(line, in string, code int, parts ...string) string {
		t.Helper()
		r := cairn(in, strings.Fields(line)...)
		for _, part := range append(parts, "") {
			if all := r.out + r.errs; r.code != code || !strings.Contains(all, part) || strings.Contains(all, "s3cret") {
				t.Errorf("%s with\n%s\nexit %d, want %d with %q:\n%s", line, in, r.code, code, part, all)
				break
			}
		}
		return r.out
	}
}

func awaitFinding(t *testing.T, code string, present bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); strings.Contains(cairn("", "doctor", "--json").out, code) != present; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("finding %s: want present = %v", code, present)
		}
	}
}

func TestSiteFileMistakesChangeNothing(t *testing.T) {
	_, want := siteNode(t)
	empty := want("export", "", cli.ExitOK)
	want("apply -", empty, cli.ExitOK, "No differences.")
	const transform = "[transform.t]\nfrom = 'a_b'\nto = 'c'\n"
	for text, cause := range map[string]string{
		"[topics.x]":                       "line 2: topics/x: unknown table",
		"[[user]]\nname = 'x'":             "line 2: user: write this table as [user.NAME]",
		"retension.ms = 5":                 "line 2: topic/a_b: retension.ms: unknown key",
		"retention.ms = 'week'":            "line 2: topic/a_b: retention.ms: Invalid value",
		"replication.factor = 3":           "line 2: topic/a_b: replication.factor: 3 exceeds",
		"partitions = 900000":              "line 2: topic/a_b: partitions: the cluster would have",
		"[topic.'a.b']":                    "collides",
		"[topic.'a b']":                    "line 2: topic/a b:",
		"[topic.__consumer_offsets]":       "internal topic",
		"[user.u]\npassword = 's3cret'":    "line 3: user/u: password: the password has too few",
		"[[acl]]\nprincipal = 'u'":         "line 2: acl: an ACL needs",
		"[[quota]]\nuser = 'u'":            "line 2: quota: a quota needs",
		"[connector.c]\ntype = 'x'":        "line 3: connector/c: type: there is no type",
		"[notification.n]\nurl = 's3cret'": "line 3: notification/n: url:",
		"[notification.n]\nurl = 'http://127.0.0.1:1'\nignore = 'disk-slwo'":                  "line 4: notification/n: ignore: no finding has the code disk-slwo (did you mean disk-slow?)",
		"[model.m]\nfile = 'main.go'":                                                         "line 3: model/m: file: invalid model",
		transform + "jq = '(('":                                                               "line 5: transform/t: jq:",
		"absent = true\n" + transform + "jq = '.'":                                            "line 4: transform/t: from: topic a_b does not exist",
		transform + "jq = '.'\n[topic.c]\n[transform.back]\nfrom = 'c'\nto = 'a_b'\njq = '.'": "cycle",
	} {
		want("apply -", "[topic.a_b]\n"+text, cli.ExitUsage, cause)
	}
	want("apply - --var stie=x", "[topic.a]", cli.ExitUsage, "no variable stie")
	if got := want("export", "", cli.ExitOK); got != empty {
		t.Errorf("the cluster has changed:\n%s", got)
	}
}

func TestSiteFileChecksTransformsFirst(t *testing.T) {
	_, want := siteNode(t)
	empty := want("export", "", cli.ExitOK)
	const file = `
[topic.in]
[user.u]
password = "s3cret-user"
[[acl]]
principal = "u"
topic = "in"
operations = "read"
[[acl]]
principal = "u"
topic = "out"
pattern = "prefixed"
operations = "write,create"
[transform.t]
state = "paused"
from = "in"
to = "out"
jq = "."
creator.user = "u"
creator.address = "127.0.0.1"
`
	for _, c := range [][3]string{
		{`"read"`, `"describe"`, `line 16: transform/t: from: user "u" needs an ACL`},
		{"prefixed", "literal", "write topic out.dead-letters"},
		{",create", "", "may not create"},
		{"creator.address", "#", "only on loopback"},
		{"[user", "[topic.out]\ncairn.append = 'conditional'\n[user", "refuses transactions"},
		{"[user", "[topic.'out.dead-letters']\ncleanup.policy = 'compact'\n[user", "would lose dead letters"},
		{"s3cret-user", "${env:s3cret}", "line 4: password: write a variable as"},
	} {
		want("apply -", strings.Replace(file, c[0], c[1], 1), cli.ExitUsage, c[2])
	}
	if got := want("export", "", cli.ExitOK); got != empty {
		t.Errorf("the cluster has changed:\n%s", got)
	}
	want("apply -", file, cli.ExitOK)
	reversed := file + "absent = true\n[transform.back]\nfrom = 'out'\nto = 'in'\njq = '.'"
	want("apply - --allow-loss transform/t", reversed, cli.ExitUsage, "cycle", "without this change first")
	want("diff -", file, cli.ExitOK)
}

func TestSiteFileWithWeeksDoesNotDrift(t *testing.T) {
	s, want := siteNode(t)
	file := `
[topic.in]
retention.ms = "2w"
[connector.hook]
state = "paused"
type = "http-sink"
topics = "in"
url = "http://` + s.at["http"].String() + `"
stall.timeout.ms = "2w"
[transform.weeks]
state = "paused"
from = "in"
to = "out"
steps = '[{"type": "window", "size": "1w"}]'
`
	want("apply -", file, cli.ExitOK)
	want("diff -", file, cli.ExitOK)
	want("export", "", cli.ExitOK, `stall.timeout.ms = "2w"`)
}

func TestSiteFileDoesNotBypassACLs(t *testing.T) {
	s, want := siteNode(t)
	t.Setenv("CAIRN_DATA", t.TempDir())
	at := " --http " + s.at["http"].String()
	want("export"+at, "", cli.ExitFailed, "requires an admin")
	want("apply -"+at, "[topic.a]", cli.ExitFailed, "requires an admin")
	want("apply - --http "+serveNode(t).at["http"].String(), "[topic.a]", cli.ExitOK, "create topic/a")
}

func TestSiteFileLifeCycle(t *testing.T) {
	s, want := siteNode(t)
	const admin = "[user.root]\nrole = 'admin'\npassword = 's3cret-root'\n"
	url := "http://" + s.at["http"].String()
	file := admin + `
[topic.orders]
partitions = 2
retention.ms = "30d"
cairn.full = "refuse"
[[acl]]
principal = "till"
topic = "orders"
operations = ["read", "write"]
[connector.hook]
type = "http-sink"
topics = "orders"
url = "` + url + `"
token = "s3cret-token"
stall.timeout.ms = "1h"
[notification.owner]
url = "` + url + `/s3cret"
token = "s3cret-token"
delay = "1h"
[transform.minutes]
state = "paused"
from = "orders"
to = "minutes"
steps = '[{"type": "window", "size": "1m", "fields": ["x"]}]'
`
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(file) }
	want("diff -", file, cli.ExitFailed, "create topic/orders", "found 7 differences")
	want("apply -", file, cli.ExitOK, "password: [hidden]")
	want("apply - --json", with(`"30d"`, "2592000000", `"1h"`, `"60m"`, `"read"`, `"READ"`), cli.ExitOK, `"applied":false,"changes":[]`)
	for _, c := range [][3]string{
		{`"30d"`, "30", "topic/orders"}, {`retention.ms = "30d"`, "", "topic/orders"}, {"refuse", "trim", "topic/orders"},
		{"partitions = 2", "partitions = 3", "topic/orders"}, {"partitions = 2", "cleanup.policy = 'compact'", "topic/orders"},
		{"partitions = 2", "absent = true", "topic/orders"}, {`topics = "orders"`, `topics = "x"`, "connector/hook"},
		{`'[{`, `'[{"type": "jq", "expr": ".x *= 1000"}, {`, "transform/minutes"},
		{`"1m"`, `"2m"`, "transform/minutes"}, {`from = "orders"`, `from = "new"`, "transform/minutes"}, {"user.root", "user.other", "user/root"},
	} {
		want("apply -", with(c[0], c[1])+"[topic.new]", cli.ExitFailed, "nothing was changed", "add --allow-loss "+c[2]+"\n")
	}
	want("apply -", with("'admin'", "'viewer'"), cli.ExitUsage, "last admin")
	want("apply -", "# nothing", cli.ExitUsage, "no tables")
	want("apply -", with(`"s3cret-token"`, "{ file = 'missing', optional = true }", url, url+"/x"), cli.ExitUsage, "send this secret again", "give this secret again")
	want("diff -", file, cli.ExitOK, "left alone: topic/minutes, topic/minutes.dead-letters.")

	file = with("s3cret", "s3cret2", "30d", "40d", `}]'`, `}, {"type": "jq", "expr": "."}]'`)
	want("apply -", file, cli.ExitOK, "token: [hidden] -> [hidden]", "5 changes")
	want("diff -", file, cli.ExitOK)
	want("connect update hook format=json", "", cli.ExitOK)
	awaitFinding(t, "site-file-drift", true)
	exported := want("export", "", cli.ExitOK)
	want("diff - --json", exported, cli.ExitOK, `"applied":false`, `"unrecorded":true`)
	want("apply - --json", exported, cli.ExitOK, `"applied":true,"changes":[]`)
	want("apply - --json", exported, cli.ExitOK, `"applied":false,"changes":[]`)
	awaitFinding(t, "site-file-drift", false)

	want("apply - --allow-loss notification/owner", admin, cli.ExitOK, "release topic/orders", "delete acl/", "state: (unset) -> paused")
	want("diff -", admin, cli.ExitOK, "topic/orders, connector/hook, transform/minutes.")
	want("apply - --allow-loss connector/hook", admin+"[connector.hook]\nabsent = true", cli.ExitOK, "delete connector/hook")
}

func TestSiteFileNamesLostProtections(t *testing.T) {
	s, want := siteNode(t)
	at := s.at["http"].String()
	_, recipient, _ := strings.Cut(cairn("", "backup", "keygen", filepath.Join(t.TempDir(), "key")).out, "age1")
	file := strings.NewReplacer("HOST", at, "KEY", "age1"+strings.TrimSpace(recipient)).Replace(`
[site]
name = "shop8"
[fleet]
site = "shop8"
bootstrap.servers = "HOST"
security.protocol = "SSL"
[notification.owner]
url = "http://HOST/hook"
ping.url = "http://HOST/ping"
[[acl]]
principal = "guest"
topic = "orders"
operations = "read"
permission = "deny"
[[mqtt_acl]]
user = "guest"
filter = "keys"
operations = "write"
permission = 'deny'
[backup.offsite]
url = "http://HOST/backups/shop8"
recipients = "KEY"
access.key.id = "id"
secret.access.key = "s3cret"
signing.key = "s3cret-s3cret-s3cret-s3cret"
[connector.cloud]
type = "uplink"
state = "paused"
bootstrap.servers = "HOST"
topics = "orders"
site = "shop8"
[connector.plant]
type = "mqtt-source"
state = "paused"
url = "mqtt://HOST"
mqtt.topics = "a"
topic = "plant"
`)
	with := func(old, next string) string { return strings.ReplaceAll(file, old, next) }
	want("apply -", file, cli.ExitOK)
	for _, c := range [][3]string{
		{`name = "shop8"`, `name = "shop7"`, "site"}, {"site = \"shop8\"\nboot", "site = \"shop7\"\nboot", "fleet"},
		{"site = \"shop8\"\n[conn", "site = \"shop7\"\n[conn", "connector/cloud"}, {"/shop8", "/shop7", "backup/offsite"},
		{`"SSL"`, `"PLAINTEXT"`, "fleet"}, {"ping.url", "#", "notification/owner"}, {`"deny"`, `"allow"`, "acl/"}, {"'deny'", "'allow'", "mqtt_acl/"},
		{"/ping", "/other", "notification/owner"}, {"signing.key", "#", "backup/offsite"}, {"access.key.id", "state = 'paused'\naccess.key.id", "backup/offsite"},
		{`topics = "orders"`, "topics = 'orders'\nenable.idempotence = false", "connector/cloud"},
		{"mqtt.topics", "mqtt.qos = 0\nmqtt.topics", "connector/plant"}, {"mqtt.topics", "client.id = 'b'\nmqtt.topics", "connector/plant"},
	} {
		want("apply -", with(c[0], c[1]), cli.ExitFailed, "nothing was changed", c[2], "IRREVERSIBLE")
	}
	file = with("shop8", "shop7")
	want("apply - --allow-loss site", with("signing.key", "#"), cli.ExitFailed, "add --allow-loss backup/offsite\n")
	want("apply - --allow-loss site", file, cli.ExitOK, "4 changes")
	want("apply - --allow-loss site", with("/shop7", "/shop9"), cli.ExitFailed, "add --allow-loss backup/offsite\n")
}

func TestSiteFileOfTheManual(t *testing.T) {
	_, want := siteNode(t)
	_, text, _ := strings.Cut(read(t, manual+"/operate/site-file.md"), "```toml\n")
	text, _, _ = strings.Cut(text, "```")
	dir := t.TempDir()
	os.CopyFS(dir, fstest.MapFS{"site.toml": {Data: []byte(text)}, "secrets/shop7-till": {Data: []byte("s3cret-till\n")}})
	want("apply "+dir+"/site.toml --var site=shop7", "", cli.ExitOK, "name: shop7", "6 changes")
}

func TestSiteFileOnTheBootPartition(t *testing.T) {
	s, want := siteNode(t)
	site := firstboot.Site{
		Boot: t.TempDir(), Kept: filepath.Join(t.TempDir(), "kept"), Load: server.LoadInitialSite,
		Change: func(f func() error) error { return f() }, Wipe: func(name string, _ int) error { return os.Remove(name) },
	}
	boot := func(first bool, more, outcome string) {
		t.Helper()
		os.CopyFS(site.Boot, fstest.MapFS{
			"site.toml":           {Data: []byte("[user.'${site}']\npassword = { file = 'secrets/a' }\n[topic.early]\n" + more)},
			"site-variables.toml": {Data: []byte("site = 'shop7'")}, "secrets/a.txt": {Data: []byte("s3cret-a\r\n")},
		})
		if err := site.Take(first); err != nil {
			t.Fatal(err)
		}
		got, err := site.Apply(t.Context(), unixsocket.Path(s.data))
		if err != nil {
			got = err.Error()
		}
		if left, _ := os.ReadDir(site.Boot); !strings.Contains(got, outcome) || len(left) > 0 || site.Pending() != (err != nil) {
			t.Fatalf("got %q with the files %v, want %q", got, left, outcome)
		}
	}
	want("topic create early --partitions 1", "", cli.ExitOK) // as a client can, before the file is applied
	boot(false, "", "already has topics")
	boot(true, "partitons = 2", "site.toml: line 4")
	awaitFinding(t, "site-file-refused", true)
	boot(false, "partitions = 2", "applied and wiped")
	awaitFinding(t, "site-file-incomplete", true)
	boot(true, "[topic.a]", "already applied")
	want("export", "", cli.ExitOK, "cluster.\n\n[topic.early]\npartitions = 1\n\n[user.shop7]")
}

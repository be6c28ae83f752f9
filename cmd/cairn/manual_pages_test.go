package main

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/layout"
	"cairn/configs"
	"cairn/engine/auth"
	"cairn/engine/base/limits"
	"cairn/engine/broker/controller"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/kafka/settings"
)

const generated = "<!-- Generated from the code by `make generate`. Do not edit. -->\n\n"

// page is a Markdown page in the making.
type page struct{ strings.Builder }

func (p *page) report(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

// prose is a paragraph, wrapped at 100 columns.
func (p *page) prose(format string, args ...any) {
	line := ""
	for _, word := range strings.Fields(fmt.Sprintf(format, args...)) {
		if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > 100 {
			p.report("%s", line)
			line = ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	p.report("%s\n", line)
}

func (p *page) table(head string) {
	p.report("| %s |\n|%s", head, strings.Repeat("---|", strings.Count(head, "|")+1))
}

func (p *page) row(cells ...string) {
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(strings.Join(strings.Fields(c), " "), "|", `\|`)
	}
	p.report("| %s |", strings.Join(cells, " | "))
}

// text is the page with one newline at its end.
func (p *page) text() string { return strings.TrimRight(p.String(), "\n") + "\n" }

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

// sentence is a text with a capital letter and a full stop.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

func settingsPage() string {
	p := &page{}
	p.report("# Settings\n\n%s- [Node settings](#node-settings)\n- [Kafka broker settings](#kafka-broker-settings)\n- [Topic settings](#topic-settings)\n- [zoo.cfg](#zoocfg)\n", generated)
	p.report("## Node settings\n")
	p.prose("Flags override environment variables, which override the configuration file (`--config` or `CAIRN_CONFIG`). In the file, each setting has the name of its flag without the leading dashes.")
	p.table("flag | variable | default | meaning")
	start, _, _ := rootCommand().Find([]string{"start"})
	start.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "check" { // an action, not a setting
			p.row(code("--"+f.Name), "", code(given(f)), f.Usage)
		} else if f.Name != "help" {
			p.row(code("--"+f.Name), code("CAIRN_"+strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))), code(given(f)), f.Usage)
		}
	})
	p.row("`heed-settings` in the file", code("CAIRN_HEED_SETTINGS"), code("false"),
		"Apply the configured security settings, such as TLS and SASL, and refuse to start if one is unsupported. "+
			"A node does so anyway, unless `cairn doctor` reports an ignored setting and names this key.")
	p.row("`box` in the file", code("CAIRN_BOX"), "", "Another name for `node`.")
	p.row("`[admin]` table in the file", code("CAIRN_ADMIN_PASSWORD"), "",
		"The [first admin](../deploy/provisioning.md), with the keys `name`, `password-file` and `secure` of the flags above. "+
			"The key `password`, or the variable, gives the password itself.")
	p.row("`[kafka]` table in the file", "", "", "Kafka broker settings, listed below.")
	p.row("`[connector.NAME]` tables in the file", "", "", "[Connectors](../connect/connectors.md#connectors-in-cairntoml), one table each.")

	p.report("\n## Kafka broker settings\n")
	p.prose("Put broker settings in the `[kafka]` table of the configuration file. A *static* setting takes effect at the next start. A *dynamic* setting can also be changed at run time with `cairn broker alter` or `kafka-configs.sh --entity-type brokers`.")
	one, three := brokerSettings(1), brokerSettings(3)
	p.table("setting | default | update mode | meaning")
	var idle []string
	for i, e := range one {
		if e.Effect == settings.NoEffect {
			idle = append(idle, code(e.Name))
			continue
		}
		changed := "static"
		if d, _ := settings.BrokerDefinition(e.Name); d.Mode == settings.ClusterWide {
			changed = "dynamic"
		}
		standard, derived := derivedDefaults[e.Name]
		if !derived {
			standard = code(defaultOf(e, three[i]))
		}
		p.row(code(e.Name), standard, changed, e.Doc)
	}
	p.report("")
	p.prose("cairn accepts the following broker settings but ignores them. However, if you use one of them to enable a security feature, the node refuses to start instead of running without that feature. A few, such as `process.roles` and `config.providers`, are [read once at the start](kafka.md#kafkas-configuration).")
	p.prose("%s", strings.Join(idle, ", "))

	p.report("## Topic settings\n")
	p.prose("Set topic settings with the `--config` flag of `cairn topic create` and `cairn topic alter`, or with `kafka-configs.sh --entity-type topics`. Most topic settings take their default from a broker setting.")
	p.table("setting | default | meaning")
	idle = nil
	broker := settings.NewBroker(settings.NewStatic(nil, nil), nil, nil)
	two := broker.DescribeTopic(nil, 3, nil)
	for i, e := range broker.DescribeTopic(nil, 1, nil) {
		if e.Effect == settings.NoEffect {
			idle = append(idle, code(e.Name))
			continue
		}
		p.row(code(e.Name), code(defaultOf(e, two[i])), e.Doc)
	}
	p.report("")
	p.prose("cairn accepts the following topic settings but ignores them: %s", strings.Join(idle, ", "))

	p.report("## zoo.cfg\n")
	p.prose("The following keys have the same meaning as in ZooKeeper 3.9.5. Keys that begin with `-D` are Java system properties, which cairn reads only from the environment variable `SERVER_JVMFLAGS`. The other keys go in `zoo.cfg`. If ZooKeeper also accepts a key as a system property, you can instead put `-Dzookeeper.KEY` in `SERVER_JVMFLAGS`.")
	var keys []string
	for _, key := range zoocfg.Effective() {
		keys = append(keys, code(key))
	}
	p.prose("%s", strings.Join(keys, ", "))
	p.prose("The following keys have no effect. Keys in **bold** concern durability or security: if you use such a key to enable a feature, the node refuses to start instead of ignoring the key.")
	p.table("key | reason")
	for _, u := range zoocfg.Idle() {
		name := code(strings.Replace(u.Name+"|", ".|", ".*|", 1))
		name = strings.Replace(name, "|", "", 1)
		if u.Fatal {
			name = "**" + name + "**"
		}
		p.row(name, u.Why)
	}
	return p.text()
}

// derivedDefaults are the defaults that differ from the value in Kafka's registry of settings.
var derivedDefaults = map[string]string{
	"log.dir": "`topics` in the data directory", "log.dirs": "`topics` in the data directory", "listeners": "`--kafka-listen`",
	"log.segment.bytes": "1/64 of the disk's size, but at least 16 MiB and at most 1 GiB", "sasl.enabled.mechanisms": code(strings.Join(auth.Stored, ",")),
}

func brokerSettings(brokers int) []settings.Entry {
	return settings.NewBroker(settings.NewStatic(nil, nil), nil, nil).DescribeBroker(brokers, nil)
}

// defaultOf is a setting's default. One that depends on the size of the cluster is auto.
func defaultOf(small, large settings.Entry) string {
	switch {
	case small.Value == nil:
		return ""
	case large.Value != nil && *small.Value != *large.Value:
		return settings.Auto
	}
	return *small.Value
}

// given is a flag's default, or nothing where that is to say nothing.
func given(f *pflag.Flag) string {
	if f.DefValue == "[]" || f.DefValue == "0" && f.Name != "max" {
		return ""
	}
	return f.DefValue
}

func (p *page) flags(all []*pflag.Flag) {
	p.table("flag | meaning")
	for _, f := range all {
		name, meaning := "--"+f.Name, f.Usage
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + "`, `" + name
		}
		if value := given(f); value != "" && value != "false" {
			meaning += " (default " + code(value) + ")"
		}
		p.row(code(name), meaning)
	}
}

// flagsOf lists a command's own flags, and names the connection flags that not all commands have.
func (p *page) flagsOf(c *cobra.Command) {
	own, connection := cli.FlagsOf(c)
	if own = slices.DeleteFunc(own, func(f *pflag.Flag) bool { return f.Name == "help" || f.Name == "json" }); len(own) > 0 {
		p.report("")
		p.flags(own)
	}
	var names []string
	for _, f := range connection {
		if slices.Contains([]string{"bootstrap", "http", "servers", "auth", "secret-file"}, f.Name) {
			names = append(names, code("--"+f.Name))
		}
	}
	if len(connection) > 0 {
		p.report("\n[Connection flags](#connection-flags), with %s.", strings.Join(names, ", "))
	}
}

// index links to the commands, in one row for each group.
func (p *page) index(root *cobra.Command) {
	p.table("command | subcommands | purpose")
	for _, top := range root.Commands() {
		name := top.Name()
		var below []string
		walk(top, func(c *cobra.Command) {
			link := fmt.Sprintf("[%s](#%s)", strings.TrimPrefix(c.CommandPath(), top.CommandPath()+" "), anchor(c.CommandPath()))
			if c == top {
				name = fmt.Sprintf("[%s](#%s)", name, anchor(c.CommandPath()))
			} else {
				below = append(below, link)
			}
		})
		p.row(name, strings.Join(below, ", "), sentence(top.Short))
	}
}

func commandsPage() string {
	p := &page{}
	p.report("# Commands\n\n%sThis page contains the help text of every command, which `cairn COMMAND --help` also prints. With\n`--json`, commands print JSON, one value per line. If the description of a flag ends in\n`[env: NAME]`, you can set the environment variable `NAME` instead of passing the flag.\n", generated)
	root := rootCommand()
	p.report("## List of commands\n")
	p.index(root)
	p.report("\n## Connection flags\n")
	p.prose("%s Each command below names the flags that it has for its protocol.", cli.ConnectionHelp)
	p.flags(cli.ConnectionFlags(root))
	walk(root, func(c *cobra.Command) {
		p.report("\n## %s\n", c.CommandPath())
		if path := cli.ShortcutOf(c); path != "" {
			p.report("The same as [%s](#%s).", path, anchor(path))
			return
		}
		p.report("```text\n%s\n\n%s```", strings.TrimSuffix(c.UseLine(), " [flags]"), layout.Prose(cmp.Or(c.Long, sentence(c.Short)), 100))
		if c.Example != "" && strings.TrimSpace(c.Example) != c.CommandPath() {
			p.report("\n```sh\n%s\n```", strings.ReplaceAll(strings.TrimPrefix(c.Example, "  "), "\n  ", "\n"))
		}
		if len(c.Aliases) > 0 {
			p.report("\nAliases: %s.", code(strings.Join(c.Aliases, "`, `")))
		}
		if c.CommandPath() == "cairn start" {
			p.report("\nIts flags are the [node settings](settings.md#node-settings), which `man cairn.toml` also lists.")
			return
		}
		p.flagsOf(c)
	})
	return p.text()
}

// walk visits the commands that do something, in alphabetical order.
func walk(root *cobra.Command, visit func(*cobra.Command)) {
	cli.Walk(root, func(c *cobra.Command) {
		if !cli.IsGroup(c) && !c.Hidden {
			visit(c)
		}
	})
}

// reference is what a running node says of itself.
type reference struct {
	metrics, index, commands string
	kafka                    kadm.BrokerApiVersions
}

func requestForReference(t *testing.T) (r reference) {
	s := serveNode(t)
	for _, line := range []string{"produce topic value", "consume topic --group group --from start --max 1", "zk ls /"} { // what only shows once it was used
		if got := s.do("", line); got.code != cli.ExitOK {
			t.Fatal(got)
		}
	}
	get := func(path string) string {
		resp, err := http.Get("http://" + s.at["http"].String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	r.metrics, r.index, r.commands = get("/metrics"), get("/"), get("/commands")
	c := &cobra.Command{}
	c.SetContext(t.Context())
	cli.AddBootstrap(c)
	if err := c.ParseFlags([]string{"--bootstrap", s.at["kafka"].String()}); err != nil {
		t.Fatal(err)
	}
	client, err := cli.Kafka(c)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	all, err := kadm.NewClient(client).ApiVersions(t.Context())
	if err != nil || len(all) != 1 {
		t.Fatal(all, err)
	}
	r.kafka = all[1]
	return r
}

// zookeeperWords are the four-letter words of ZooKeeper 3.9.5, and what they tell.
var zookeeperWords = []struct{ word, reports string }{
	{"conf", "the server's configuration"}, {"cons", "the open client connections"}, {"crst", "confirms that the connection statistics shown by `cons` were reset"}, {"dirs", "size of the data on disk"},
	{"dump", "sessions and their ephemeral znodes"}, {"envi", "the server's version and environment"}, {"gtmk", "the current value of ZooKeeper's trace mask"}, {"hash", "digests (checksums) of the znode tree"},
	{"isro", "`ro` if the server is in read-only mode, otherwise `rw`"}, {"mntr", "the server's metrics"}, {"ruok", "`imok`, which shows that the server is running"}, {"srst", "confirms that the server statistics shown by `srvr` were reset"}, {"srvr", "the server's role, latest zxid and request latencies"},
	{"stat", "the output of `srvr`, plus the open client connections"}, {"stmk", "the new value of ZooKeeper's trace mask, which this command sets"}, {"wchc", "the server's watches, grouped by session"}, {"wchp", "the server's watches, grouped by znode path"},
	{"wchs", "the number of watches on the server"},
}

var (
	adminCommand = regexp.MustCompile(`"/commands/(\w+)"`)
	kafkaRequest = regexp.MustCompile(`cairn_kafka_requests_total\{api="(\w+)"\}`)
	operation    = regexp.MustCompile(`cairn_zookeeper_requests_total\{op="(\w+)"\}`)
)

// kafkaName is Kafka's name of a request, as the node's metrics have it. The library's differ in a
// letter here and there.
func (r *reference) kafkaName(key int16) string {
	name := kmsg.NameForKey(key)
	if key == 45 {
		name = "AlterPartitionReassignments"
	}
	for _, m := range kafkaRequest.FindAllStringSubmatch(r.metrics, -1) {
		if strings.EqualFold(m[1], name) {
			return m[1]
		}
	}
	return name
}

func apisPage(r reference) string {
	p := &page{}
	p.report("# Served APIs\n\n%sThis page lists the requests that cairn supports, as reported by a running node.\n", generated)
	p.report("- [Kafka requests](#kafka-requests)\n- [ZooKeeper requests](#zookeeper-requests)\n- [HTTP](#http)\n")
	p.report("## Kafka requests\n")
	p.prose("The oldest supported version of each request is the same as in Kafka 4. Produce is supported from version 3. cairn still advertises Produce versions 0 to 2, because some clients disable compression if a broker does not list those versions.")
	p.table("key | request | versions")
	r.kafka.EachKeySorted(func(key, first, last int16) {
		versions := fmt.Sprintf("%d to %d", first, last)
		if first == last {
			versions = fmt.Sprint(first)
		}
		p.row(fmt.Sprint(key), r.kafkaName(key), versions)
	})
	var ops []string
	for _, m := range operation.FindAllStringSubmatch(r.metrics, -1) {
		ops = append(ops, m[1])
	}
	slices.Sort(ops)
	p.report("\n## ZooKeeper requests\n")
	p.prose("%s", code(strings.Join(ops, "`, `")))
	p.prose("The client port also accepts these four-letter words. If the node is started with a `zoo.cfg`, only the words listed in `4lw.commands.whitelist` are enabled.")
	p.table("word | response")
	for _, w := range zookeeperWords {
		if _, ok := zkadmin.Word([4]byte([]byte(w.word))); ok {
			p.row(code(w.word), w.reports)
		}
	}
	p.report("\n## HTTP\n")
	p.table("path | response")
	for line := range strings.Lines(r.index) {
		path, title, _ := strings.Cut(strings.TrimSpace(line), " ")
		p.row(code(path), strings.TrimSpace(title))
	}
	var commands []string
	for _, m := range adminCommand.FindAllStringSubmatch(r.commands, -1) {
		commands = append(commands, code(m[1]))
	}
	p.report("")
	p.prose("ZooKeeper's AdminServer commands are served under `/commands/`: %s", strings.Join(commands, ", "))
	return p.text()
}

var series = regexp.MustCompile(`(?m)^(\w+?)(_bucket|_sum|_count)?(?:\{(.*)\})? `)

// metricsPage tells each metric with its help, from metrics.tsv. Every metric that is served must
// be there, and no other.
func metricsPage(t *testing.T, served string) string {
	p := &page{}
	p.report("# Metrics\n\n%s", strings.TrimSpace(generated))
	p.report("")
	p.prose("`GET /metrics` on the HTTP port returns these metrics in the Prometheus text format. [Monitoring](../monitoring.md) explains which ones to watch. To compute a quantile from a histogram, use PromQL's `histogram_quantile`. Summaries report their quantiles directly, as in ZooKeeper.")
	known, goCode := map[string]bool{}, source(t)
	for line := range strings.Lines(read(t, filepath.Join(manual, "reference/metrics.tsv"))) {
		line = strings.TrimSpace(line)
		if title, ok := strings.CutPrefix(line, "## "); ok {
			if len(known) > 0 {
				p.report("")
			}
			p.report("## %s\n", title)
			p.table("metric | type | description")
			continue
		}
		f := strings.Split(line, "\t")
		if len(f) != 3 {
			t.Fatalf("docs/reference/metrics.tsv: %q is not name, type and help with tabs between", line)
		}
		if known[f[0]] {
			t.Errorf("docs/reference/metrics.tsv tells of %s twice", f[0])
		}
		if known[f[0]] = true; !strings.HasSuffix(f[0], "*") && !strings.Contains(goCode, `"`+f[0]+`"`) {
			t.Errorf("docs/reference/metrics.tsv tells of %s, and there is no such metric", f[0])
		}
		p.row(code(f[0]), f[1], f[2])
	}
	for _, m := range series.FindAllStringSubmatch(served, -1) {
		group, _, _ := strings.Cut(m[1], "_")
		if !known[m[1]] && !known[m[1]+m[2]] && !known[group+"_*"] {
			t.Errorf("docs/reference/metrics.tsv has no help for %s", m[1]+m[2])
			known[m[1]] = true
		}
	}
	return p.text()
}

func limitsTable() string {
	p := &page{}
	sizes := []uint64{64, 128, 256, 512, 1024, 2048, 4096}
	head := "memory limit"
	for _, mib := range sizes {
		head += " | " + bytesText(int64(mib)<<20)
	}
	p.table(head)
	for _, row := range []struct {
		what string
		of   func(limits.Limits) string
	}{
		{"partitions per node", func(l limits.Limits) string { return fmt.Sprint(l.Storage.PartitionsMax) }},
		{"Kafka connections", func(l limits.Limits) string { return fmt.Sprint(l.Kafka.ConnectionsMax) }},
		{"largest produce request", func(l limits.Limits) string { return bytesText(int64(l.Kafka.FrameBytesMax)) }},
		{"producer state", func(l limits.Limits) string { return bytesText(l.ClientState.ProducerBytesMax) }},
		{"transactional ids in memory", func(l limits.Limits) string { return bytesText(l.ClientState.TransactionalIDBytesMax) }},
		{"consumer groups with their offsets", func(l limits.Limits) string { return bytesText(l.Group.BytesMax) }},
		{"offsets per group", func(l limits.Limits) string { return fmt.Sprint(l.Group.OffsetsMax) }},
		{"members per group", func(l limits.Limits) string { return fmt.Sprint(l.Group.MembersMax) }},
		{"users", func(l limits.Limits) string { return fmt.Sprint(l.ClientState.UsersMax) }},
		{"znodes with their data", func(l limits.Limits) string { return bytesText(l.ZooKeeper.TreeBytesMax) }},
		{"ZooKeeper connections", func(l limits.Limits) string { return fmt.Sprint(l.ZooKeeper.ConnectionsMax) }},
		{"ZooKeeper sessions", func(l limits.Limits) string { return fmt.Sprint(l.ZooKeeper.SessionsMax) }},
		{"watches per node", func(l limits.Limits) string { return fmt.Sprint(l.ZooKeeper.WatchesMax) }},
	} {
		cells := []string{row.what}
		for _, mib := range sizes {
			cells = append(cells, row.of(limits.Derive(mib<<20)))
		}
		p.row(cells...)
	}
	l := limits.Derive(1 << 30)
	p.report("")
	p.prose("These limits do not depend on memory: %d ACLs, %d client quotas, %d ZooKeeper connections per address (`maxClientCnxns`), %s per ZooKeeper request (`-Djute.maxbuffer`), and %d nodes per cluster.",
		controller.ACLsMax, controller.QuotasMax, l.ZooKeeper.ConnectionsPerAddressMax, bytesText(int64(l.ZooKeeper.FrameBytesMax)+1), configs.JoinMax)
	return p.text()
}

func bytesText(n int64) string {
	for _, u := range []struct {
		size int64
		name string
	}{{1 << 30, "GiB"}, {1 << 20, "MiB"}} {
		if n >= u.size {
			return strings.TrimSuffix(fmt.Sprintf("%.1f", float64(n)/float64(u.size)), ".0") + " " + u.name
		}
	}
	return fmt.Sprintf("%d KiB", n>>10)
}

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/server"
	"cairn/configs"
)

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// The start, --check and the checks of an image refuse the same files with the same message, and
// none of them creates the data directory.
func TestChecksRefuseWhatTheStartRefuses(t *testing.T) {
	const tls = "[kafka]\nlisteners = 'SSL://127.0.0.1:0'\n"
	const anywhere, onMachine, nowhere = 0, 1, 2 // where an image's settings are refused
	for _, c := range []struct {
		text, want string
		image      int
	}{
		{"[kafka]\n'log.retention.hour' = 4", "Unknown broker config name: log.retention.hour", anywhere},
		{"[Kafka]\n'log.retention.hours' = 'two'", "log.retention.hours", anywhere},
		{"[kafka]\nheed-settings = true", "move it above the first table", anywhere},
		{"[kafka]\n'num.partitions' = ['1']", "is a list", anywhere},
		{"[kafka]\n'authorizer.class.name' = 'StandardAuthorizer'", "StandardAuthorizer to enforce ACLs", anywhere},
		{"[kafka]\n'super.users' = 'User:anna'", "super.users", anywhere},
		{"[kafka]\n'log.dirs' = 'logs'", "not an absolute path", anywhere},
		{"[kafka]\nlisteners = 'SASL_SSL://127.0.0.1:0'\n'sasl.enabled.mechanisms' = 'GSSAPI'", "Kerberos", anywhere},
		{"[kafka]\nlisteners = 'SASL_SSL://127.0.0.1:0'\n'sasl.enabled.mechanisms' = 'OAUTHBEARER'", "jwks.endpoint.url", anywhere},
		{tls + "'ssl.enabled.protocols' = 'TLSv1'", "ssl.enabled.protocols", anywhere},
		{tls + "'ssl.principal.mapping.rules' = 'nonsense'", "ssl.principal.mapping.rules", anywhere},
		{"kafka-listen = '127.0.0.1:21099'\nhttp-listen = ':21099'", "use the same port", anywhere},
		{tls + "'ssl.keystore.location' = '/missing.jks'", "/missing.jks", onMachine},
		{"secret-file = '/missing'", "secret-file", nowhere},
	} {
		dir := t.TempDir()
		data := filepath.Join(dir, "data")
		args := []string{"start", "--data", data, "--config", writeFile(t, dir, "cairn.toml", c.text)}
		check := cairn("", append(args, "--check")...)
		if check.code != cli.ExitUsage || !strings.Contains(check.errs, c.want) {
			t.Errorf("%s\n--check: exit code %d, %q; want %q", c.text, check.code, check.errs, c.want)
			continue // the start might serve
		}
		message, _, _ := strings.Cut(check.errs, "\n")
		if start := cairn("", args...); start.code == cli.ExitOK || !strings.Contains(start.errs, message) {
			t.Errorf("%s\nstart: exit code %d, %q; want %q", c.text, start.code, start.errs, message)
		}
		if _, err := os.Stat(data); err == nil {
			t.Errorf("%s\nthe data directory was created", c.text)
		}
		if _, err := configs.ForMachine([]byte(c.text)); c.image == anywhere && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s\ncairn-image: %v; want %q", c.text, err, c.want)
		}
		if _, err := configs.ForMachineWith(server.MachineFiles)([]byte(c.text)); c.image <= onMachine && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s\non the machine: %v; want %q", c.text, err, c.want)
		}
	}
}

func TestCheckReadsTheDataDirectoryAndZooCfg(t *testing.T) {
	const released = "format = 1\nid = 1\ncluster = \"c\"\n"
	dir := t.TempDir()
	ignored := writeFile(t, dir, "ignored.toml", "[kafka]\n'ssl.client.auth' = 'required'")
	enforced := writeFile(t, dir, "enforced.toml", "heed-settings = true\n[kafka]\n'ssl.client.auth' = 'required'")
	zoo := writeFile(t, dir, "zoo.cfg", "dataDir="+dir+"\nclientPort=2181\nsecureClientPort=2281\nssl.keyStore.location=/missing.jks\n")
	logDirs := func(name string, dirs ...string) string {
		return "--config " + writeFile(t, dir, name, "[kafka]\n'log.dirs' = '"+strings.Join(dirs, ",")+"'")
	}
	for _, c := range []struct {
		identity, flags string
		code            int
		want            string
	}{
		{"", "--config " + ignored, cli.ExitUsage, "cannot be honoured"},
		{released, "--config " + ignored, cli.ExitOK, "ssl.client.auth has no effect"},
		{released, "--config " + enforced, cli.ExitUsage, "cannot be honoured"},
		{released, "--join 127.0.0.1:1,127.0.0.1:2 --config " + writeFile(t, dir, "box-key.toml", "box = 2"), cli.ExitUsage, "belongs to node 1"},
		{released, "--join 127.0.0.1:1,127.0.0.1:2 --node 2", cli.ExitUsage, "belongs to node 1"},
		{released, "--join 127.0.0.1:1,127.0.0.1:2", cli.ExitOK, "The settings are right"},
		{"format = 999\nid = 1\n", "", cli.ExitUsage, "newer version"},
		{"", "--zoo-cfg " + zoo, cli.ExitUsage, "/missing.jks"},
		{"", "--data " + zoo, cli.ExitUsage, "a file is in the way"},
		{"", logDirs("file.toml", zoo), cli.ExitUsage, "log directory " + zoo + ": a file is in the way"},
		{"", logDirs("below.toml", zoo+"/a/b"), cli.ExitUsage, zoo + "/a/b: a file is in the way"},
		{"", logDirs("all.toml", zoo, ignored), cli.ExitUsage, ignored + ": a file is in the way"},
		{"", logDirs("one.toml", zoo, dir+"/new"), cli.ExitOK, zoo + ": a file is in the way; the node starts without"},
		{"", logDirs("new.toml", dir+"/new/logs"), cli.ExitOK, "The settings are right"},
	} {
		data := t.TempDir()
		if c.identity != "" {
			writeFile(t, data, "box.toml", c.identity)
		}
		r := cairn("", append([]string{"start", "--check", "--data", data}, strings.Fields(c.flags)...)...)
		if r.code != c.code || !strings.Contains(r.out+r.errs, c.want) {
			t.Errorf("%s: exit code %d, %q %q; want %d, %q", c.flags, r.code, r.out, r.errs, c.code, c.want)
		}
	}
}

// A node starts in a shell that has any variable which a client command's help names.
func TestClientVariablesDoNotStopANode(t *testing.T) {
	variable, seen := regexp.MustCompile(`CAIRN_[A-Z_]+`), map[string]bool{}
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		for _, name := range variable.FindAllString(c.Long+c.UsageString(), -1) {
			seen[name] = true
			cfg := configs.Defaults()
			if err := cfg.ReadEnvironment([]string{name + "=x"}); err != nil {
				t.Errorf("%s: %v", c.CommandPath(), err)
			}
		}
		for _, below := range c.Commands() {
			visit(below)
		}
	}
	if visit(rootCommand()); !seen["CAIRN_PASSWORD_FILE"] {
		t.Errorf("found only %v", seen)
	}
}

package main

import (
	"fmt"
	"go/format"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// franzMain uses what client-config prints for franz-go.
const franzMain = `package main

import (
	"context"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var byListener = map[string]func() ([]kgo.Opt, error){}

func main() {
	options, err := byListener[os.Args[2]]()
	if err != nil {
		panic(err)
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: os.Args[1], Value: []byte("hello")}).FirstErr(); err != nil {
		panic(err)
	}
}
`

// A Go program is built with what is printed for it, and writes a record at each listener.
func TestClientConfigForGo(t *testing.T) {
	s := serveNode(t, map[string]string{"ssl.client.auth": "required", "listeners": "SSL://127.0.0.1:0,SASL_SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"})
	t.Setenv("CAIRN_DATA", s.data)
	const user = `a "b" \ é`
	if got := cairn("correct horse\n", "user", "create", user); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	if got := cairn("", "topic", "create", "t"); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	dir := t.TempDir()
	module, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir) // where the settings look for keys
	if got := cairn("", "user", "certificate", user); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	authority := cairn("", "cluster", "ca")
	if err := os.WriteFile("ca.pem", []byte(authority.out), 0o600); err != nil || authority.code != cli.ExitOK {
		t.Fatalf("%+v %v", authority, err)
	}
	if info, err := os.Stat(strings.ReplaceAll(user, "/", "_") + ".pem"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v", info, err)
	}
	if got := cairn("", "user", "certificate", user); got.code != cli.ExitFailed || !strings.Contains(got.errs, "exists") {
		t.Errorf("twice: %+v", got)
	}
	// cairn's own commands show the certificate too.
	reported := cairn("", "client-config", "--user", user, "--for", "librdkafka", "--listener", "SSL").out
	_, at, _ := strings.Cut(reported, "bootstrap.servers=")
	at, _, _ = strings.Cut(at, "\n")
	if got := cairn("", "topic", "list", "--bootstrap", at, "--ca", "ca.pem", "--cert", strings.ReplaceAll(user, "/", "_")+".pem"); got.code != cli.ExitOK {
		t.Errorf("%+v", got)
	}
	// One program has the options of all listeners, because each build takes seconds.
	listeners, sources := []string{"", "SASL_PLAINTEXT", "PLAINTEXT", "SSL"}, []string{franzMain}
	for _, listener := range listeners {
		args := []string{"client-config", "--user", user, "--for", "franz-go", "--listener", listener}
		got := cairn("", args...)
		if tidy, err := format.Source([]byte(got.out)); got.code != cli.ExitOK || err != nil || string(tidy) != got.out {
			t.Fatalf("%s: %d %s %v\n%s", listener, got.code, got.errs, err, got.out)
		}
		register := fmt.Sprintf("func init() { byListener[%q] = kafkaOptions }\n", listener)
		sources = append(sources, strings.ReplaceAll(got.out+register, "kafkaOptions", "kafkaOptions"+listener))
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "client"))
	build.Dir = module
	for i, text := range sources {
		file := filepath.Join(dir, fmt.Sprint("source", i, ".go"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		build.Args = append(build.Args, file)
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, sources[1:])
	}
	for i, listener := range listeners {
		program := exec.CommandContext(t.Context(), filepath.Join(dir, "client"), "t", listener)
		program.Env = []string{"KAFKA_PASSWORD=correct horse"}
		if out, err := program.CombinedOutput(); err != nil {
			t.Errorf("listener %q: %v\n%s\n%s", listener, err, out, sources[1+i])
		}
	}
}

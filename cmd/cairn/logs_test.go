package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/clitest"
)

// A node ends a stream that waits too long for a pager, and a node of the previous release has none.
func TestLogsResumeAStreamAndFallBackToPages(t *testing.T) {
	t.Parallel()
	for refusal, want := range map[string]string{"": "pages: pages:1 pages:2", "unknown_route": "pages: logs: logs:1 logs:2", "busy": "pages: logs: logs:1 logs:2"} {
		requests := make(chan string, 10)
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			route, after := path.Base(r.URL.Path), r.URL.Query().Get("after")
			requests <- route + ":" + after
			if route == "pages" && refusal != "" {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusNotFound)
				fmt.Fprintf(w, `{"status":404,"code":%q,"message":"no"}`, refusal)
				return
			}
			next := map[string]string{"": "1", "1": "2"}[after]
			fmt.Fprintf(w, `{"items":[{"message":{"text":"<%s>"}}],"next":%q,"tail":"t"}`+"\n", after, next)
			if route == "pages" && next != "" {
				fmt.Fprint(w, `{"items":[{"mess`)
				w.(http.Flusher).Flush()
				panic(http.ErrAbortHandler)
			}
		}))
		r := cairn("", "logs", "t", "--since", "start", "--format", "%v", "--http", node.Listener.Addr().String())
		node.Close()
		close(requests)
		var got []string
		for request := range requests {
			got = append(got, request)
		}
		if r.code != cli.ExitOK || r.out != "<><1><2>" || strings.Join(got, " ") != want {
			t.Errorf("%q: requests %q, result %+v", refusal, got, r)
		}
	}
}

func TestLogs(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{{line: "topic create logs"}})
	client, err := kgo.NewClient(kgo.SeedBrokers(s.at["kafka"].String()), kgo.DefaultProduceTopic("logs"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	entry := func(age time.Duration, host, severity, message string) *kgo.Record {
		return &kgo.Record{Timestamp: time.Now().Add(-age), Key: []byte("one partition"), Value: []byte("<1>" + message), Headers: []kgo.RecordHeader{
			{Key: "host", Value: []byte(host)}, {Key: "severity", Value: []byte(severity)}, {Key: "app", Value: []byte("pump")}, {Key: "text.start", Value: []byte("3")},
		}}
	}
	produce := func(list ...*kgo.Record) {
		if err := client.ProduceSync(t.Context(), list...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	list := []*kgo.Record{entry(3*time.Hour, "oven", "err", "old"), entry(time.Minute, "press-1", "warning", "Hot"), entry(2*time.Hour, "oven", "info", "late")}
	for i := range 1001 { // more than a page
		list = append(list, entry(0, "noise", "debug", fmt.Sprint(i)))
	}
	produce(append(list, entry(0, "evil\x1b]0;\n", "crit", "a\x1b[2J\xff\r\nfake hot line\n"))...)
	args := func(flags string) []string {
		return strings.Fields("logs logs --http " + s.at["http"].String() + " " + flags)
	}
	const evil = `evil\x1b]0;\x0a crit pump: a\x1b[2J\xff` + "\n    fake hot line\n"
	for flags, want := range map[string]string{
		"--severity warn":                  "oven err pump: old\npress-1 warning pump: Hot\n" + evil,
		"--since 1h --host OVEN,press-*":   "press-1 warning pump: Hot\n",
		"--until 1h":                       "oven err pump: old\noven info pump: late\n",
		"--grep hot":                       "press-1 warning pump: Hot\n" + evil,
		"--grep Hot":                       "press-1 warning pump: Hot\n",
		"--grep noise":                     "", // only a header has it
		"--app other":                      "",
		"-n 2":                             "noise debug pump: 1000\n" + evil,
		"--from 4h --host oven --last 1":   "oven info pump: late\n",
		"-n 0":                             "",
		"--since 4h --host oven --lines 1": "oven info pump: late\n",
	} {
		r, got := cairn("", args(flags)...), ""
		for line := range strings.Lines(r.out) {
			if line[0] != ' ' {
				line = line[len("2026-03-14 08:00:00.000 "):]
			}
			got += line
		}
		if r.code != cli.ExitOK || got != want {
			t.Errorf("%s: exit %d, %s\n got %q\nwant %q", flags, r.code, r.errs, got, want)
		}
	}
	for flags, want := range map[string]string{
		`--from start --until 1h --format %t:%k:%h{%k=%v,}%v\n`: "logs:oven:severity=err,app=pump,old\nlogs:oven:severity=info,app=pump,late\n",
		"-n 1 --format %k:%v": `evil\x1b]0;\x0a:a\x1b[2J\xff` + "\n    fake hot line",
	} {
		if r := cairn("", args(flags)...); r.out != want {
			t.Errorf("%+v, want %q", r, want)
		}
	}
	if rows := cairn("", args("-n 2 --format json")...).rows(t); len(rows) != 2 {
		t.Errorf("--format json: %v", rows)
	}
	for flags, want := range map[string]int{"": 100, "--from start": len(list) + 1, "--since 4h": len(list) + 1, "-n 1002": 1002} {
		rows := cairn("", args(flags+" --json")...).rows(t)
		if len(rows) != want || rows[want-2]["message"] != "1000" || rows[want-1]["message_base64"] == nil {
			t.Errorf("%q: %d entries, want %d", flags, len(rows), want)
		}
	}
	for flags, want := range map[string]string{"--severity loud": `"loud" is not a severity`, "--since noon": "--since", "--until 1h -f": "--follow"} {
		if r := cairn("", args(flags)...); r.code == cli.ExitOK || !strings.Contains(r.errs, want) {
			t.Errorf("%+v", r)
		}
	}

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	out, code := &clitest.Output{}, make(chan int)
	go func() {
		code <- runWithin(ctx, args("-f --host oven -n 1 --time-zone local"), strings.NewReader(""), out, out)
	}()
	await := func(text string) {
		for !strings.Contains(out.String(), text) && ctx.Err() == nil {
			time.Sleep(5 * time.Millisecond)
		}
	}
	await("late")
	produce(entry(0, "noise", "err", "other"), entry(0, "oven", "err", "new"))
	await("new")
	if stop(); <-code != cli.ExitOK || strings.Count(out.String(), "\n") != 2 || !strings.HasSuffix(out.String(), "pump: new\n") {
		t.Errorf("following printed %q", out.String())
	}
}

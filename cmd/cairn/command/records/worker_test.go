package records

import (
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/sharemember"
	"cairn/cmd/cairn/command/schema"
	"cairn/engine/api"
	"cairn/engine/format/schemafmt"
)

func TestWorkerStopsOnHangupUnlessIgnored(t *testing.T) {
	signal.Ignore(syscall.SIGHUP)
	_, _, release := notifyTwice(t.Context())
	if !signal.Ignored(syscall.SIGHUP) {
		t.Error("SIGHUP is no longer ignored")
	}
	release()

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP) // undoes Ignore
	defer signal.Stop(signals)
	first, second, release := notifyTwice(t.Context())
	defer release()
	syscall.Kill(os.Getpid(), syscall.SIGHUP)
	<-first.Done()
	if second.Err() != nil {
		t.Error("the first SIGHUP kills the job")
	}
	// A signal that follows the first too soon counts as its copy.
	for repeat, deadline := time.Tick(50*time.Millisecond), time.After(10*time.Second); ; {
		select {
		case <-repeat:
			_ = syscall.Kill(os.Getpid(), syscall.SIGHUP)
		case <-second.Done():
			return
		case <-deadline:
			t.Fatal("a later SIGHUP does not kill the job")
		}
	}
}

func TestWorkerReleasesUndecodableRecords(t *testing.T) {
	const valid, truncated = "\x00\x00\x00\x00\x01\x02a", "\x00\x00\x00\x00\x01\x08a"
	for name, c := range map[string]struct {
		key, value, input, warning string
		keys                       bool
		want                       kgo.AckStatus
	}{
		"valid":          {value: valid, input: `"a"`, want: kgo.AckAccept},
		"no schema":      {value: "text", input: "text", want: kgo.AckAccept},
		"bad value":      {value: truncated, warning: "cannot decode the value", want: kgo.AckRelease},
		"bad key":        {key: truncated, value: valid, keys: true, warning: "cannot decode the key", want: kgo.AckRelease},
		"unused bad key": {key: truncated, value: valid, input: `"a"`, want: kgo.AckAccept},
	} {
		var out, errs strings.Builder
		p, _ := newRecordPrinter(cli.Printer{W: io.Discard}, "", c.keys)
		decoder := schemafmt.NewDecoder(func(schemafmt.Ref) (schemafmt.Source, error) {
			return schemafmt.NewSource("AVRO", `"string"`, nil), nil
		})
		p.decoder = &recordDecoder{c: &cobra.Command{}, schemas: schema.Codec{}, decoder: func(r *kgo.Record) (key, value *api.RecordSchema, _ error) {
			r.Key, key = decoder.ShowKey(r.Key, nil)
			r.Value, value = decoder.ShowValue(r.Value, nil)
			return key, value, nil
		}}
		p.decoder.c.SetErr(&errs)
		w := &worker{consumer: &consumer{}, job: job{command: "cat", stdout: &out}}
		w.printer, w.errs = p, &errs
		r := &sharemember.Record{Record: &kgo.Record{Key: []byte(c.key), Value: []byte(c.value)}, Outcome: kgo.AckRelease}
		err := w.runJob(t.Context(), t.Context(), r)
		if err != nil || r.Outcome != c.want || out.String() != c.input || !strings.Contains(errs.String(), c.warning) {
			t.Errorf("%s: error %v, outcome %v, input %q, warnings %q", name, err, r.Outcome, out.String(), errs.String())
		}
	}
}

package collect_test

import (
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/internal/services/connect/collect"
	"cairn/engine/internal/services/connect/connecttest"
	"cairn/engine/internal/services/connect/delivery"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/connect/task/tasktest"
	"cairn/engine/internal/services/records"
)

func TestARestoredWriterSkipsTheRecordsOfTheBackup(t *testing.T) {
	cluster := connecttest.Start(t, connecttest.Options{})
	env := tasktest.NewEnv(t, &task.Type{Settings: []task.Setting{collect.TopicSetting()}}, map[string]string{"topic": "logs"})
	env.Kafka = func(options ...kgo.Opt) (*kgo.Client, error) {
		return cluster.Kafka(1, append(options, kgo.Dialer(new(net.Dialer).DialContext))...), nil
	}
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	open := func() *collect.Writer {
		w, err := collect.OpenWriter(t.Context(), env, nil, nil)
		must(err)
		t.Cleanup(w.Close)
		return w
	}
	w := open()
	write := func(letters string) {
		var list []delivery.Record
		for letter := range strings.SplitSeq(letters, "") {
			list = append(list, delivery.Record{Timestamp: env.Clock.Now().Wall.UnixMilli(), Value: []byte(letter)})
		}
		must(w.Write(t.Context(), list, func(n int) []byte { return []byte(letters[:n]) }))
	}
	write("ab")
	write("cd")
	backup := map[string][]byte{"writer": env.State.Get("writer"), task.RestoredKey: []byte("1")}
	write("ef")
	must(env.State.Commit(t.Context(), task.Change{Put: backup}))
	if w = open(); string(w.Position()) != "ab" || env.State.Get(task.RestoredKey) != nil {
		t.Fatalf("the position is %q, and the keys are %q", w.Position(), env.State.Keys())
	}
	write("cdXec")
	write("a")
	write("f")
	got := ""
	all, err := w.Latest(t.Context(), 9, func(r *records.Record) { got += string(r.Value) })
	if must(err); got != "bcdefXcaf" || all {
		t.Errorf("the last records are %q, all: %v", got, all)
	}
	if incidents := tasktest.Incidents(env); len(incidents) != 1 || incidents[task.CodeRestoreRepeated].Records != 4 {
		t.Errorf("the incidents are %v", incidents)
	}
}

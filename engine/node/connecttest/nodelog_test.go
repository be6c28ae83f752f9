package connecttest_test

import (
	"io"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/logtap"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/nodelog"
	"cairn/platform/observe"
)

func TestEachLineIsStoredOrCounted(t *testing.T) {
	const lines = 1000
	cluster := connecttest.Start(t, connecttest.Options{})
	log := logtap.Observer(observe.New(slog.New(slog.NewTextHandler(io.Discard, nil)))).Log
	env := tasktest.NewEnv(t, nodelog.Type(), map[string]string{"topic": "logs"})
	env.NodeLog = logtap.Of(log)
	env.Kafka = func(options ...kgo.Opt) (*kgo.Client, error) { return cluster.Kafka(1, options...), nil }
	log.Info("read before a pause")
	env.NodeLog.Read(t.Context(), env.Name)
	for i := range lines {
		log.Info("logged during the pause", "line", i)
	}
	stop, _ := tasktest.Start(t, nodelog.Type(), env)
	connecttest.Eventually(t, "each line has an outcome", func() bool { return env.Meters.Inputs.Load() == lines })
	dropped := tasktest.Incidents(env)["node-log-lines-dropped"].Records
	if stored := env.Meters.Delivered.Load(); dropped == 0 || stored == 0 || dropped+stored != lines {
		t.Errorf("%d lines were stored, and %d dropped", stored, dropped)
	}

	cluster.Stop(1)
	log.Info("logged while the topic is offline")
	log.Info("an echo", "connector", env.Name)
	connecttest.Eventually(t, "the task has read both lines", func() bool { return env.Meters.Filtered.Load() == 1 })
	if err := stop(); err != nil || tasktest.Incidents(env)["node-log-lines-unstored"].Records != 1 {
		t.Errorf("the task ends with %v and the incidents %v", err, tasktest.Incidents(env))
	}
}

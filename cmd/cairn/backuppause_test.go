package main

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/engine/broker/kafkaserver"
	"cairn/platform/unixsocket"
)

// A backup's consistency point relies on brokers delaying commits until the backup resumes them.
func TestBackupDelaysCommits(t *testing.T) {
	s := serveNode(t, map[string]string{"transaction.state.log.num.partitions": "1"})
	s.report([]step{{line: "topic create t"}})
	backup, backupErr := kgo.NewClient(kgo.SeedBrokers(cli.LocalKafkaSeed), kgo.Dialer(cli.LocalSocket(unixsocket.Path(s.data)).Kafka), kgo.ClientID(kafkaserver.BackupClientID))
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.at["kafka"].String()), kgo.TransactionalID("p"), kgo.RetryBackoffFn(func(int) time.Duration { return 5 * time.Millisecond }))
	if err := errors.Join(backupErr, err); err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	defer producer.Close()
	if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	instruct := func(instruction string) {
		req := kmsg.NewPtrListTransactionsRequest()
		req.StateFilters = []string{instruction}
		if resp, err := req.RequestWith(t.Context(), backup.Broker(1)); err != nil || resp.ErrorCode != 0 || len(resp.UnknownStateFilters) > 0 {
			t.Fatalf("%s: %+v, %v", instruction, resp, err)
		}
	}
	instruct(kafkaserver.BackupPauseCommits)
	committed := make(chan error, 1)
	go func() { committed <- producer.EndTransaction(t.Context(), kgo.TryCommit) }()
	select {
	case err := <-committed:
		t.Fatalf("the commit ended during the pause: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	instruct(kafkaserver.BackupResumeCommits)
	if err := <-committed; err != nil {
		t.Fatal(err)
	}
}

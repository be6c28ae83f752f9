// Command round makes sure that a node serves: a topic and a znode are made, written, read and
// deleted, by clients that are not ours (franz-go and go-zookeeper). It runs where the node can be
// reached, so it may be started in a network namespace.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const records = 10

func main() {
	kafka := flag.String("kafka", "127.0.0.1:9092", "address for Kafka's clients; empty: none")
	zookeeper := flag.String("zookeeper", "127.0.0.1:2181", "address for ZooKeeper's clients; empty: none")
	keep := flag.String("keep", "", "name of a topic and a znode to leave there")
	find := flag.String("find", "", "name of a topic and a znode that an earlier round has left: they are only read")
	timeout := flag.Duration("patience", 30*time.Second, "how long everything may take")
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	r := round{name: fmt.Sprintf("round-%d", os.Getpid()), write: true, remove: true}
	switch {
	case *find != "":
		r = round{name: *find}
	case *keep != "":
		r = round{name: *keep, write: true}
	}
	for _, part := range []struct {
		of, address string
		do          func(context.Context, string) error
	}{{"Kafka", *kafka, r.kafka}, {"ZooKeeper", *zookeeper, r.zookeeper}} {
		if part.address == "" {
			continue
		}
		if err := part.do(ctx, part.address); err != nil {
			fmt.Fprintf(os.Stderr, "round: %s at %s: %v\n", part.of, part.address, err)
			os.Exit(1)
		}
	}
}

// round is what is done with a topic and a znode of one name.
type round struct {
	name          string
	write, remove bool
}

func (r round) value(i int) []byte { return fmt.Appendf(nil, "%s %d", r.name, i) }

func (r round) kafka(ctx context.Context, address string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(r.name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DefaultProduceTopic(r.name))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if r.write {
		if _, err := admin.CreateTopic(ctx, 1, -1, nil, r.name); err != nil {
			return fmt.Errorf("create a topic: %w", err)
		}
		for i := range records {
			if err := client.ProduceSync(ctx, &kgo.Record{Value: r.value(i)}).FirstErr(); err != nil {
				return fmt.Errorf("produce: %w", err)
			}
		}
	}
	for i := 0; i < records; {
		fetched := client.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			return fmt.Errorf("consume: %w", err)
		}
		for record := range fetched.RecordsAll() {
			if !bytes.Equal(record.Value, r.value(i)) {
				return fmt.Errorf("record %d is %q", i, record.Value)
			}
			i++
		}
	}
	if r.remove {
		if _, err := admin.DeleteTopic(ctx, r.name); err != nil {
			return fmt.Errorf("delete the topic: %w", err)
		}
	}
	return nil
}

func (r round) zookeeper(ctx context.Context, address string) error {
	const timeout = 10 * time.Second
	conn, _, err := zk.Connect([]string{address}, timeout, zk.WithLogInfo(false), zk.WithLogger(silent{}))
	if err != nil {
		return err
	}
	defer conn.Close()
	done := make(chan error, 1)
	go func() { done <- r.znode(conn) }() // the client has no contexts
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r round) znode(conn *zk.Conn) error {
	path := "/" + r.name
	if r.write {
		if _, err := conn.Create(path, r.value(0), 0, zk.WorldACL(zk.PermAll)); err != nil {
			return fmt.Errorf("create a znode: %w", err)
		}
	}
	data, stat, err := conn.Get(path)
	if err != nil {
		return fmt.Errorf("read the znode: %w", err)
	}
	if !bytes.Equal(data, r.value(0)) {
		return fmt.Errorf("the znode is %q", data)
	}
	if r.remove {
		return conn.Delete(path, stat.Version)
	}
	return nil
}

// silent drops what the client says of its connections.
type silent struct{}

func (silent) Printf(string, ...any) {}

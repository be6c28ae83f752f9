package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"time"

	"github.com/go-zookeeper/zk"

	"cairn/test/bench/stream"
)

// zooKeeperClient maps a topic to a znode, a partition to a child of that znode, and a record to a
// setData call. It has one session with the leader.
type zooKeeperClient struct{ conn *zk.Conn }

func connectZooKeeper(c *cluster, leader string) error {
	conn, _, err := zk.Connect([]string{leader}, 30*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err == nil {
		c.client = zooKeeperClient{conn}
	}
	return err
}

func (z zooKeeperClient) createTopic(_ context.Context, topic string, partitions int, _ map[string]string) error {
	requests := []any{&zk.CreateRequest{Path: "/" + topic, Acl: zk.WorldACL(zk.PermAll)}}
	for i := range partitions {
		requests = append(requests, &zk.CreateRequest{Path: fmt.Sprintf("/%s/%d", topic, i), Acl: zk.WorldACL(zk.PermAll)})
	}
	_, err := z.conn.Multi(requests...)
	return err
}

// producer calls the library from one goroutine per record, because the library's calls block.
func (z zooKeeperClient) producer(topic string, _ row, done func(int, error)) (stream.Send, func(), error) {
	return func(id, partition int, value []byte) error {
		go func() {
			_, err := z.conn.Set(fmt.Sprintf("/%s/%d", topic, partition), value, -1)
			done(id, err)
		}()
		return nil
	}, func() {}, nil
}

func (z zooKeeperClient) stored(ctx context.Context, topic string) (int, error) {
	return z.read(ctx, topic, func([]byte) error { return nil })
}

// read visits the last value of each znode. It counts the writes by the znodes' versions.
func (z zooKeeperClient) read(_ context.Context, topic string, visit func([]byte) error) (count int, err error) {
	children, _, err := z.conn.Children("/" + topic)
	if err != nil {
		return 0, err
	}
	for _, child := range children {
		value, stat, err := z.conn.Get("/" + topic + "/" + child)
		if err == nil {
			err = visit(value)
		}
		if err != nil {
			return count, err
		}
		count += int(stat.Version)
	}
	return count, nil
}

func (z zooKeeperClient) deleteTopic(_ context.Context, topic string) error {
	children, _, err := z.conn.Children("/" + topic)
	if err != nil {
		return err
	}
	var requests []any
	for _, child := range children {
		requests = append(requests, &zk.DeleteRequest{Path: "/" + topic + "/" + child, Version: -1})
	}
	_, err = z.conn.Multi(append(requests, &zk.DeleteRequest{Path: "/" + topic, Version: -1})...)
	return err
}

func (z zooKeeperClient) close() { z.conn.Close() }

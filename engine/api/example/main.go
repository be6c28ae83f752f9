// Command example shows the Go client of the HTTP API. It creates the topic "example", produces a
// record, and prints the topic's records. Start a node with `cairn start`, and then run:
//
//	go run ./engine/api/example -url http://127.0.0.1:9600
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/client"
)

func main() {
	var cfg client.Config
	flag.StringVar(&cfg.URL, "url", "", "URL of a node's HTTP port")
	flag.StringVar(&cfg.Socket, "socket", "", "path of a node's Unix socket, instead of -url")
	flag.Parse()
	if err := run(cfg); err != nil {
		log.Fatal(err)
	}
}

func run(cfg client.Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	node, err := client.New(cfg)
	if err != nil {
		return err
	}
	cluster, err := node.Cluster(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("node %d of cluster %s\n", cluster.Node, cluster.ID)

	err = node.Do(ctx, http.MethodPost, "/topics", map[string]any{"name": "example"}, nil)
	if problem, ok := errors.AsType[*api.Problem](err); err != nil && (!ok || problem.Code != "topic_already_exists") {
		return err
	}
	if err := node.Do(ctx, http.MethodPost, "/topics/example/value", []byte("hello"), nil); err != nil {
		return err
	}
	return client.List(ctx, node, "/topics/example/records", func(r *api.Record) error {
		value, err := r.Value.Decode()
		fmt.Printf("partition %d, offset %d: %q\n", r.Partition, r.Offset, value)
		return err
	})
}

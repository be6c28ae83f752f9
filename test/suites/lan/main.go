// Command lan judges how a node finds others and is found on a LAN, beside Avahi and alone. It runs
// in the namespaces that its script makes, and is also what runs on their machines.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"cairn/platform/discovery"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch arguments := append(os.Args, "", "")[1:]; arguments[0] {
	case "announce":
		announce(ctx, arguments[1])
	case "browse":
		err = browse(ctx)
	case "noise":
		err = noise(ctx, arguments[1])
	case "poll":
		err = poll(ctx)
	case "receive":
		err = receive(ctx)
	case "judge":
		err = judge(ctx, arguments[1])
	default:
		err = errors.New("usage: lan announce NAME | browse | noise ADDRESS | poll | receive | judge DIRECTORY")
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "lan:", err)
		os.Exit(1)
	}
}

// announce says what a node says, until it is ended.
func announce(ctx context.Context, name string) {
	a := new(discovery.Network).Announce(name, slog.New(slog.NewTextHandler(os.Stdout, nil)))
	defer func() { _ = a.Close() }() // it never fails
	a.Set([]discovery.Service{
		{Kind: "_cairn._tcp", Instance: name, Port: 9601},
		{Kind: "_kafka._tcp", Instance: name, Port: 9092},
		{Kind: "_zookeeper._tcp", Instance: name, Port: 2181},
	})
	<-ctx.Done()
}

// browse prints the nodes that it finds, until it is ended.
func browse(ctx context.Context) error {
	return new(discovery.Network).Browse(ctx, "_cairn._tcp", func(s discovery.Service) {
		fmt.Println(strings.ReplaceAll(s.Instance, " ", "-"), s.Port, s.Addresses[0])
	})
}

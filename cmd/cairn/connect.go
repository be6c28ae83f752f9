package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/configs"
	"cairn/platform/discovery"
)

// dialTime is how long a command waits for a server before it says that there is none.
const dialTime = 5 * time.Second

// site is where the commands find servers: names that end in .local too.
var site discovery.Network

// web speaks with a node's HTTP port.
var web = func() *http.Client {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = site.DialContext
	return &http.Client{Transport: t}
}()

// addBootstrap gives a command the flag that names the Kafka server.
func addBootstrap(c *cobra.Command) {
	c.PersistentFlags().Var(newServers("CAIRN_BOOTSTRAP", "9092", false), "bootstrap", "comma-separated Kafka bootstrap servers, each host:port (or CAIRN_BOOTSTRAP)")
	addLogin(c)
}

// addHTTP gives a command, and those below it, the flag that names a box's console.
func addHTTP(c *cobra.Command) {
	v := newServers("CAIRN_HTTP", "9600", false)
	c.PersistentFlags().Var(v, "http", "host:port of a node's HTTP listener (or CAIRN_HTTP)")
	addLogin(c)
}

// servers is the value of a flag that names servers, as people have their addresses: see
// configs.Addresses. Its text is host:port with commas between, and behind them the chroot where
// the flag keeps one.
type servers struct {
	text   string
	port   string // the usual one
	chroot bool
}

// newServers takes the default from a variable, else loopback with the usual port.
func newServers(variable, port string, chroot bool) *servers {
	s := &servers{text: "127.0.0.1:" + port, port: port, chroot: chroot}
	if text := os.Getenv(variable); text != "" && s.Set(text) != nil {
		s.text = text // the command says what is wrong, where it needs it
	}
	return s
}

// Set implements pflag.Value.
func (s *servers) Set(text string) error {
	list, chroot, err := configs.Addresses(text, s.port)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errors.New("want host:port")
	}
	s.text = strings.Join(list, ",")
	if s.chroot {
		s.text += chroot
	}
	return nil
}

// String implements pflag.Value.
func (s *servers) String() string { return s.text }

// Type implements pflag.Value: commands read it as the text that it is.
func (s *servers) Type() string { return "string" }

func envOr(name, value string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return value
}

// kafka connects to the Kafka server that the flags name.
func kafka(c *cobra.Command, opts ...kgo.Opt) (*kgo.Client, error) {
	addresses, _ := c.Flags().GetString("bootstrap")
	login, err := kafkaLogin(c)
	if err != nil {
		return nil, err
	}
	dial, err := dialer(c)
	if err != nil {
		return nil, err
	}
	if n := findNearby(c, "bootstrap", "CAIRN_BOOTSTRAP"); n != "" {
		addresses, dial = nearbyKafka, n.kafka
	}
	opts = append(opts, login...)
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(addresses, ",")...),
		kgo.ClientID("cairn-cli"),
		kgo.SoftwareNameAndVersion("cairn", "1"),
		kgo.Dialer(dial),
		kgo.AlwaysRetryEOF(), // a node that restarts is no wrong configuration
		kgo.RetryTimeout(2 * dialTime),
	}, opts...)
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, fmt.Errorf("connect to Kafka at %s: %w", addresses, err)
	}
	ctx, cancel := context.WithTimeout(c.Context(), dialTime)
	defer cancel()
	if err := ping(ctx, client); err != nil {
		client.Close()
		if refused := loginRefused(c, addresses, err); refused != nil {
			return nil, refused
		}
		return nil, unreachable("Kafka", addresses, "--bootstrap", err)
	}
	return client, nil
}

// ping asks a server for anything. The client's own Ping outlasts its context where a server takes
// the connection and then ends it without an answer, as a node does that waits for the others.
func ping(ctx context.Context, client *kgo.Client) error {
	done := make(chan error, 1)
	go func() { done <- client.Ping(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dial connects to a server, or says after dialTime that it does not answer.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	return site.DialContext(ctx, network, address)
}

// admin connects for administration.
func admin(c *cobra.Command) (*kadm.Client, error) {
	client, err := kafka(c)
	if err != nil {
		return nil, err
	}
	return kadm.NewClient(client), nil
}

// unreachable is the error for a server that does not answer: it says what to do.
func unreachable(what, address, flag string, err error) error {
	var dial *net.OpError
	reason := err
	if errors.As(err, &dial) {
		reason = dial
	}
	return &exitError{exitUnready, fmt.Errorf("cannot reach %s at %s (%w); start a node with `cairn start`, check a running node with `cairn doctor`, or set another address with %s", what, address, reason, flag)}
}

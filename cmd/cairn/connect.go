package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/configs"
	"cairn/platform/discovery"
)

// dialTime is the timeout for connecting to a server.
const dialTime = 5 * time.Second

// site is the dialer of the client commands. It also resolves mDNS names that end in .local.
var site discovery.Network

// web is the HTTP client for connections without TLS.
var web = func() *http.Client {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = site.DialContext
	return &http.Client{Transport: t}
}()

// addBootstrap adds the --bootstrap flag and the login flags to a command and its subcommands.
func addBootstrap(c *cobra.Command) {
	c.PersistentFlags().VarP(newServers("CAIRN_BOOTSTRAP", "9092", false), "bootstrap", "b", "Kafka bootstrap servers, as a comma-separated list of host:port [env: CAIRN_BOOTSTRAP]")
	addLogin(c)
}

// addHTTP adds the --http flag and the login flags to a command and its subcommands.
func addHTTP(c *cobra.Command) {
	v := newServers("CAIRN_HTTP", "9600", false)
	c.PersistentFlags().Var(v, "http", "host:port of the HTTP API of the node to connect to [env: CAIRN_HTTP]")
	addLogin(c)
}

// servers is the value of a flag that lists server addresses, in any form that configs.Addresses
// accepts. It stores them as a comma-separated list of host:port, followed by the ZooKeeper chroot
// if the flag allows a chroot.
type servers struct {
	text   string
	port   string // default port
	chroot bool
}

// newServers returns a flag value whose default comes from an environment variable, or else is
// loopback with the default port.
func newServers(variable, port string, chroot bool) *servers {
	s := &servers{text: "127.0.0.1:" + port, port: port, chroot: chroot}
	if text := os.Getenv(variable); text != "" && s.Set(text) != nil {
		s.text = text // keep the invalid value; it is reported only if the command uses the flag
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

// Type implements pflag.Value. It returns "string" so that commands can use GetString.
func (s *servers) Type() string { return "string" }

func envOr(name, value string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return value
}

// kafka connects to the Kafka cluster that the flags select.
func kafka(c *cobra.Command, opts ...kgo.Opt) (*kgo.Client, error) {
	addresses, _ := c.Flags().GetString("bootstrap")
	socket, err := selectSocket(c, "bootstrap")
	if err != nil {
		return nil, err
	}
	logins, err := kafkaLogins(c)
	if err != nil {
		return nil, err
	}
	dial, err := dialer(c)
	if err != nil {
		return nil, err
	}
	dial = explainAdvertised(dial, strings.Split(addresses, ","))
	seeds := strings.Split(addresses, ",")
	if socket != "" {
		addresses, seeds, dial = string(socket), []string{localKafkaSeed}, socket.kafka
	}
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.ClientID("cairn-cli"),
		kgo.SoftwareNameAndVersion("cairn", "1"),
		kgo.Dialer(dial),
		kgo.AlwaysRetryEOF(), // EOF may mean a restarting node, not a misconfigured client
		kgo.RetryTimeout(2 * dialTime),
	}, opts...)
	ctx, cancel := context.WithTimeout(c.Context(), dialTime)
	defer cancel()
	var failure error
	for _, login := range logins {
		client, err := kgo.NewClient(slices.Concat(opts, login)...)
		if err != nil {
			return nil, fmt.Errorf("connect to Kafka at %s: %w", addresses, err)
		}
		if err = ping(ctx, client); err == nil {
			return client, nil
		}
		client.Close()
		if failure == nil || isThrottledLogin(err) {
			failure = err
		}
		if !errors.Is(err, kerr.SaslAuthenticationFailed) || isThrottledLogin(err) {
			break
		}
	}
	if refused := loginRefused(c, addresses, failure); refused != nil {
		return nil, refused
	}
	return nil, unreachable("Kafka", addresses, "--bootstrap", failure)
}

// ping checks that a broker responds. The client's own Ping ignores its context if the broker
// accepts connections and then closes them without a response, as a node does while it waits for a
// quorum.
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

// dial connects to a server with a timeout of dialTime.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	return site.DialContext(ctx, network, address)
}

// admin returns an admin client for the Kafka cluster that the flags select.
func admin(c *cobra.Command) (*kadm.Client, error) {
	client, err := kafka(c)
	if err != nil {
		return nil, err
	}
	return kadm.NewClient(client), nil
}

// unreachable returns the error for a server that does not respond, with advice on what to do.
func unreachable(what, address, flag string, err error) error {
	var dial *net.OpError
	reason := err
	if errors.As(err, &dial) {
		reason = dial
	}
	return &exitError{exitUnready, fmt.Errorf("cannot reach %s at %s (%w); start a node with `cairn start`, check a running node with `cairn doctor`, or set another address with %s", what, address, reason, flag)}
}

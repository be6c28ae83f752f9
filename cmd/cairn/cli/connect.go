package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"cairn/configs"
	"cairn/engine/base/backoff"
	"cairn/platform/discovery"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DialTime is the timeout for connecting to a server.
const DialTime = 5 * time.Second

// seedDelay is how long a bootstrap server may take before the next one is tried too.
const seedDelay = time.Second

// Site is the dialer of the client commands. It also resolves mDNS names that end in .local.
var Site discovery.Network

// Web is the HTTP client for connections without TLS.
var Web = func() *http.Client {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return networkOf(ctx)(ctx, network, address)
	}
	return &http.Client{Transport: t}
}()

// AddBootstrap adds the --bootstrap flag and the login flags to a command and its subcommands.
func AddBootstrap(c *cobra.Command) {
	c.PersistentFlags().VarP(NewServers("CAIRN_BOOTSTRAP", "9092", false), "bootstrap", "b", "Kafka bootstrap servers, as a comma-separated list of host:port [env: CAIRN_BOOTSTRAP]")
	AddLogin(c)
}

// AddHTTP adds the --http flag and the login flags to a command and its subcommands.
func AddHTTP(c *cobra.Command) {
	v := NewServers("CAIRN_HTTP", "9600", false)
	c.PersistentFlags().Var(v, "http", "HTTP API of the nodes, as a comma-separated list of host:port [env: CAIRN_HTTP]")
	AddLogin(c)
}

// Servers is the value of a flag that lists server addresses, in any form that configs.Addresses
// accepts. It stores them as a comma-separated list of host:port, followed by the ZooKeeper chroot
// if the flag allows a chroot.
type Servers struct {
	Text   string
	Port   string // default port
	Chroot bool
}

// NewServers returns a flag value whose default comes from an environment variable, or else is
// loopback with the default port.
func NewServers(variable, port string, chroot bool) *Servers {
	s := &Servers{Text: "127.0.0.1:" + port, Port: port, Chroot: chroot}
	if text := os.Getenv(variable); text != "" && s.Set(text) != nil {
		s.Text = text // keep the invalid value; it is reported only if the command uses the flag
	}
	return s
}

// Set implements pflag.Value.
func (s *Servers) Set(text string) error {
	list, chroot, err := configs.Addresses(text, s.Port)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errors.New("want host:port")
	}
	s.Text = strings.Join(list, ",")
	if s.Chroot {
		s.Text += chroot
	}
	return nil
}

// String implements pflag.Value.
func (s *Servers) String() string { return s.Text }

// Type implements pflag.Value. It returns "string" so that commands can use GetString.
func (s *Servers) Type() string { return "string" }

// EnvOr returns an environment variable, or the value if that is empty.
func EnvOr(name, value string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return value
}

// Kafka connects to the Kafka cluster that the flags select.
func Kafka(c *cobra.Command, opts ...kgo.Opt) (*kgo.Client, error) {
	socket, err := selectSocket(c, "bootstrap")
	if err != nil {
		return nil, err
	}
	addresses, _ := c.Flags().GetString("bootstrap") // selectSocket may have set it
	login, err := loginOf(c)
	if err != nil {
		return nil, err
	}
	dial, err := dialer(c)
	if err != nil {
		return nil, err
	}
	seeds := strings.Split(addresses, ",")
	ca, _ := c.Flags().GetString("ca")
	if ca == "" && !slices.ContainsFunc(seeds, isRemote) {
		dial = explainRefusals(dial)
	}
	dial = explainAdvertised(dial, seeds)
	if socket != "" {
		addresses, seeds, dial = string(socket), []string{LocalKafkaSeed}, socket.Kafka
	}
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.ClientID("cairn-cli"),
		kgo.SoftwareNameAndVersion("cairn", "1"),
		kgo.Dialer(dial),
		kgo.AlwaysRetryEOF(), // EOF may mean a restarting node, not a misconfigured client
		kgo.RetryTimeout(2 * DialTime),
	}, opts...)
	var client *kgo.Client
	failure := tryKafkaLogins(login, ca != "", func(sasl ...kgo.Opt) (err error) {
		if client, err = kgo.NewClient(slices.Concat(opts, sasl)...); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(c.Context(), DialTime)
		defer cancel()
		if err = ping(ctx, client, seeds); err != nil {
			client.Close()
		}
		return err
	})
	switch {
	case failure == nil:
		return client, nil
	case client == nil: // an option is invalid
		return nil, fmt.Errorf("connect to Kafka at %s: %w", addresses, failure)
	}
	if refused := loginRefused(c, addresses, failure); refused != nil {
		return nil, refused
	}
	return nil, Unreachable("Kafka", addresses, "--bootstrap", failure)
}

// ping checks that a broker responds. The client's own Ping ignores its context if the broker
// accepts connections and then closes them without a response, as a node does while it waits for a
// quorum. It also waits for each bootstrap server in turn, so a later one replaces a hung first one.
func ping(ctx context.Context, client *kgo.Client, seeds []string) error {
	pinged, responded := make(chan error, 1), make(chan int, len(seeds))
	go func() { pinged <- client.Ping(ctx) }()
	probing, stop := context.WithCancel(ctx)
	defer stop()
	for i, seed := range client.SeedBrokers() {
		go func() {
			if i == 0 || !backoff.Sleep(probing, time.Duration(i)*seedDelay) {
				return
			}
			req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
			if _, err := req.RequestWith(probing, seed); err == nil {
				responded <- i
			}
		}()
	}
	select {
	case err := <-pinged:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case i := <-responded:
		return preferSeed(ctx, client, seeds, i)
	}
}

// preferSeed makes the client learn the brokers from a bootstrap server that has just responded.
func preferSeed(ctx context.Context, client *kgo.Client, seeds []string, i int) error {
	if err := client.UpdateSeedBrokers(slices.Concat(seeds[i:], seeds[:i])...); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), DialTime)
	defer cancel()
	return backoff.Await(ctx, func(done func(error)) { go func() { done(client.Ping(ctx)) }() })
}

// Admin returns an admin client for the Kafka cluster that the flags select.
func Admin(c *cobra.Command) (*kadm.Client, error) {
	client, err := Kafka(c)
	if err != nil {
		return nil, err
	}
	return kadm.NewClient(client), nil
}

// Unreachable returns the error for a server that does not respond, with advice on what to do.
func Unreachable(what, address, flag string, err error) error {
	var dial *net.OpError
	reason := err
	if errors.As(err, &dial) {
		reason = dial
	}
	if request, ok := errors.AsType[*url.Error](err); ok && request.Op != "Get" && mayHaveArrived(err) {
		return &ExitError{ExitUnready, fmt.Errorf("%s at %s did not respond (%w); the request may have taken effect, so check that before you repeat it", what, address, reason)}
	}
	if wasAccepted(err) {
		return &ExitError{ExitUnready, fmt.Errorf("%s at %s accepted the connection, which then failed (%w)", what, address, reason)}
	}
	return &ExitError{ExitUnready, fmt.Errorf("cannot reach %s at %s (%w); %s, or set another address with --address or %s", what, address, reason, StartAdvice(address), flag)}
}

// mayHaveArrived reports whether a request has failed after its connection was established.
func mayHaveArrived(err error) bool {
	return !isDialError(err) && (errors.Is(err, io.EOF) || errors.Is(err, errConnectionReset) || errors.Is(err, context.DeadlineExceeded))
}

// wasAccepted reports whether an error shows that a listener has accepted the connection.
func wasAccepted(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op == "read" || op.Op == "write" || op.Op == "remote error" // the last is a TLS alert
	}
	return errors.Is(err, io.EOF) || errors.Is(err, http.ErrSchemeMismatch) ||
		errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(tls.RecordHeaderError))
}

// StartAdvice says what to do if no node accepts connections at a list of addresses.
func StartAdvice(addresses string) string {
	if slices.ContainsFunc(strings.Split(addresses, ","), isRemote) {
		return "check that the node runs with --lan (lan = true in cairn.toml), without which it accepts only clients on its own machine"
	}
	return "start a node with `cairn start`"
}

// isRemote reports whether an address is a host:port other than loopback.
func isRemote(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && !IsLoopback(host)
}

// DefaultPorts are the default ports of the address flags.
var DefaultPorts = map[string]string{"bootstrap": "9092", "http": "9600", "servers": "2181"}

// IsLoopback reports whether a host is localhost or a loopback address.
func IsLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

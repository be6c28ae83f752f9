package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"cairn/configs"
	"cairn/engine/console"
	"cairn/engine/node"
	"cairn/platform/host"
	"cairn/platform/unixsocket"
)

// nearby is the unix socket of this machine's node, where nobody is asked for a login.
type nearby string

// nearbyTime is how long the node may take to say whether a command needs its socket.
const nearbyTime = 2 * time.Second

// findNearby gives the socket where a command needs it: nobody has said whom to ask or as which
// user, and the node's ports ask for a login, or nobody is at the usual one, or CAIRN_DATA names
// the node: another one may be at the usual port. It is empty in every other case, and where this
// process may not open the socket.
func findNearby(c *cobra.Command, flag, variable string) nearby {
	user, _ := c.Flags().GetString("user")
	own, _ := c.Flags().GetString("cert")
	if user != "" || own != "" || c.Flags().Changed(flag) || os.Getenv(variable) != "" {
		return ""
	}
	n, is := thisNode(c.Context())
	if usual, _ := c.Flags().GetString(flag); n == "" || !is.Login && os.Getenv("CAIRN_DATA") == "" && listens(usual) {
		return ""
	}
	return n
}

// thisNode is the socket of this machine's node, where this process may open it.
func thisNode(ctx context.Context) (n nearby, is node.Nearby) {
	data, err := dataDir("", string(host.This))
	if err != nil {
		return "", is
	}
	for _, path := range unixsocket.Paths(data) {
		if n := nearby(path); n.trusted() && n.ask(ctx, &is) == nil {
			return n, is
		}
	}
	return "", is
}

// listens tells whether a program listens at an address of this machine.
func listens(address string) bool {
	c, err := net.DialTimeout("tcp", address, nearbyTime)
	if err != nil {
		return false
	}
	_ = c.Close() // nothing was said on it
	return true
}

// trusted tells whether a password may be told there. Anybody may make a ./cairn-data where somebody
// else runs a command: its socket must be this user's, or root's.
func (n nearby) trusted() bool {
	info, err := os.Stat(string(n))
	if err != nil {
		return false
	}
	usual, err := filepath.Abs(configs.Defaults().Data)
	if err != nil || filepath.Dir(string(n)) != usual || os.Getenv("CAIRN_DATA") != "" {
		return err == nil
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	return ok && (int(owner.Uid) == os.Geteuid() || owner.Uid == 0)
}

func (n nearby) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	return unixsocket.Dial(ctx, string(n))
}

// web is a client that speaks HTTP there, whatever host its URLs name.
func (n nearby) web() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dial(ctx) },
	}}
}

func (n nearby) console() *consoleAt {
	return &consoleAt{client: n.web(), base: "http://node", at: string(n)}
}

// ask tells what the node says of itself to whoever opens its socket.
func (n nearby) ask(ctx context.Context, is *node.Nearby) error {
	ctx, cancel := context.WithTimeout(ctx, nearbyTime)
	defer cancel()
	return n.console().get(ctx, node.Local, is)
}

// speak opens a connection for another protocol than HTTP.
func (n nearby) speak(ctx context.Context, protocol, path string) (net.Conn, error) {
	c, err := n.dial(ctx)
	if err != nil {
		return nil, err
	}
	return console.Speak(c, protocol, path, dialTime)
}

// kafka is a dialer for the addresses that clients of the socket are told: node-N is node N, and the
// first one is the node itself.
func (n nearby) kafka(ctx context.Context, _, address string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	number, err := strconv.ParseUint(strings.TrimPrefix(name, "node-"), 10, 32)
	if err != nil {
		return nil, fmt.Errorf("the broker at %s cannot be reached through %s", address, n)
	}
	return n.speak(ctx, "kafka", node.LocalKafka+strconv.FormatUint(number, 10))
}

// nearbyKafka is what a Kafka client of the socket begins with.
const nearbyKafka = "node-0:1"

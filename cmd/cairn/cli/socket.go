package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"cairn/configs"
	"cairn/engine/api"
	"cairn/platform/host"
	"cairn/platform/httpupgrade"
	"cairn/platform/unixsocket"

	"github.com/spf13/cobra"
)

// LocalSocket is the path of the unix socket of this machine's node. Clients on the socket need no
// login.
type LocalSocket string

// localTimeout is the timeout for probing the local node's socket and ports.
const localTimeout = 2 * time.Second

// findLocalSocket returns the local node's Unix socket if the command should use it instead of TCP,
// and "" otherwise. The socket is never used if the user specified an address or credentials.
// Otherwise it is used in any of these cases, in the first three only if this process can open it:
//
//   - The node's TCP ports require a login.
//   - The node is the one at the default HTTP address, where even root would not be an admin.
//   - Nothing listens at the default TCP address.
//   - --data or CAIRN_DATA selects the node, so the default TCP address may belong to another one.
func findLocalSocket(c *cobra.Command, flag string) LocalSocket {
	if RequiresTCP(c, flag) {
		return ""
	}
	n, is := LocalNode(c.Context())
	usual, _ := c.Flags().GetString(flag)
	if selected := selectedSocket(c.Context()); n == "" && selected != "" && (flag != "http" || !awaitsCluster(c.Context(), usual)) {
		return selected // the command reports that this node is unreachable
	}
	if n == "" {
		return ownSocket(c.Context(), "127.0.0.1:"+DefaultPorts["http"], givenAddress{flag: flag, text: usual})
	}
	if flag == "http" && is.HTTP != "" && thisMachine().reaches(c.Context(), usual, is.HTTP) {
		return n
	}
	if !is.Login && SelectedData(c.Context()) == "" && listens(usual) {
		return ""
	}
	return n
}

// ownSocket returns the socket of a node that this user has started in any data directory, if that
// node has an HTTP address and requires a login of any client. Any local program could send the
// response, so the socket must belong to the user, and its node must confirm that it serves the
// wanted address.
func ownSocket(ctx context.Context, address string, wanted givenAddress) LocalSocket {
	probe, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	resp, err := (&HTTPClient{Client: Web, Base: "http://" + address}).Do(probe, http.MethodGet, "/listeners", http.Header{api.DataHeader: {"wanted"}}, nil)
	if err != nil {
		return ""
	}
	_ = resp.Body.Close() // only the header is needed
	data, _ := url.PathUnescape(resp.Header.Get(api.DataHeader))
	n := LocalSocket(unixsocket.Paths(data)[0])
	if info, err := os.Stat(string(n)); data == "" || err != nil || int(host.InodeOf(info).UID) != os.Geteuid() {
		return ""
	}
	var is api.LocalStatus
	if resp.StatusCode != http.StatusUnauthorized && (n.status(ctx, &is) != nil || !is.Login) {
		return ""
	}
	if cluster := n.cluster(ctx); cluster == nil || !cluster.serves(ctx, thisMachine(), wanted) {
		return ""
	}
	return n
}

// RequiresTCP reports whether the user specified credentials, or an address in the flag or variable.
func RequiresTCP(c *cobra.Command, flag string) bool {
	_, given := AddressGiven(c, flag)
	return given || hasCredentials(c)
}

func hasCredentials(c *cobra.Command) bool {
	user, _ := c.Flags().GetString("user")
	own, _ := c.Flags().GetString("cert")
	return user != "" || own != ""
}

// selectedSocket returns the socket in CAIRN_DATA, if the variable rules out the machine's default
// node. The installed service's directory does not, and neither does an empty one: the container
// image sets the variable also when it runs as a client. A user who may not open the socket has only
// the default address to reach that node. The flag --data has only the first exception.
func selectedSocket(ctx context.Context) LocalSocket {
	data := SelectedData(ctx)
	if data == "" || isServiceData(data, string(host.This)) {
		return ""
	}
	path := unixsocket.Paths(data)[0]
	if targetOf(ctx).data != "" {
		return LocalSocket(path)
	}
	if entries, err := os.ReadDir(data); err == nil && len(entries) == 0 {
		return ""
	}
	if writeDenied(path) {
		return ""
	}
	return LocalSocket(path)
}

// awaitsCluster reports whether the node at an HTTP address has yet to form or join a cluster. In
// earlier releases, such a node has no socket, and only reports what it is waiting for.
func awaitsCluster(ctx context.Context, address string) bool {
	at := HTTPClient{Client: Web, Base: "http://" + address, At: address}
	refused, ok := errors.AsType[*StatusError](at.CallWithin(ctx, localTimeout, http.MethodGet, "/listeners", nil, nil))
	return ok && refused.Status == http.StatusServiceUnavailable
}

// LocalNode returns the socket of the node on this machine, and the status that the node reports on
// that socket. The socket is "" if this process cannot open it. If the node responds late, as while
// it starts, the status is empty.
func LocalNode(ctx context.Context) (n LocalSocket, is api.LocalStatus) {
	data, err := DataDir(SelectedData(ctx), string(host.This))
	if err != nil {
		return "", is
	}
	paths := unixsocket.Paths(data)
	if selectedSocket(ctx) != "" {
		paths = paths[:1] // the service is another node
	}
	for _, path := range paths {
		n := LocalSocket(path)
		if !n.trusted(ctx) {
			continue
		}
		if err := n.status(ctx, &is); err == nil || errors.Is(err, context.DeadlineExceeded) {
			return n, is
		}
	}
	return "", is
}

// listens reports whether a program accepts connections at a local address.
func listens(address string) bool {
	c, err := net.DialTimeout("tcp", address, localTimeout)
	if err != nil {
		return false
	}
	_ = c.Close() // nothing was sent
	return true
}

// trusted reports whether it is safe to send a password to the socket. The default data directory,
// ./cairn-data, is relative to the working directory, where another user could have planted a
// socket. So a socket in that location must be owned by the current user or by root.
func (n LocalSocket) trusted(ctx context.Context) bool {
	info, err := os.Stat(string(n))
	if err != nil {
		return false
	}
	usual, err := filepath.Abs(configs.Defaults().Data)
	if err != nil || filepath.Dir(string(n)) != usual || SelectedData(ctx) != "" {
		return err == nil
	}
	owner := host.InodeOf(info).UID
	return int(owner) == os.Geteuid() || owner == 0
}

func (n LocalSocket) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	return unixsocket.Dial(ctx, string(n))
}

// web returns an HTTP client that always connects to the socket, regardless of the URL's host.
func (n LocalSocket) web() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dial(ctx) },
	}}
}

// Console returns an HTTP client that uses the socket.
func (n LocalSocket) Console() *HTTPClient {
	return &HTTPClient{Client: n.web(), Base: "http://node", At: string(n)}
}

// status fetches the node's status, such as whether its ports require authentication, through the
// socket.
func (n LocalSocket) status(ctx context.Context, is *api.LocalStatus) error {
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	return n.Console().Get(ctx, api.LocalPath, is)
}

// speak opens a connection to the socket and upgrades it from HTTP to another protocol.
func (n LocalSocket) speak(ctx context.Context, protocol, path string) (net.Conn, error) {
	c, err := n.dial(ctx)
	if err != nil {
		return nil, err
	}
	return httpupgrade.Request(c, protocol, path, DialTime)
}

// Kafka connects to a broker through the socket. Clients of the socket are given placeholder broker
// addresses: the host node-N means node N, and node-0 means the local node.
func (n LocalSocket) Kafka(ctx context.Context, _, address string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	number, err := strconv.ParseUint(strings.TrimPrefix(name, "node-"), 10, 32)
	if err != nil {
		return nil, fmt.Errorf("the broker at %s cannot be reached through %s", address, n)
	}
	c, err := n.speak(ctx, "kafka", api.LocalKafkaPath+strconv.FormatUint(number, 10))
	if err != nil && number != 0 { // the client tries another broker only after this type of error
		return nil, &net.OpError{Op: "dial", Net: name, Err: fmt.Errorf("the node is unreachable, and `cairn doctor` shows why: %w", err)}
	}
	return c, err
}

// LocalKafkaSeed is the bootstrap address for a Kafka client that uses the socket.
const LocalKafkaSeed = "node-0:1"

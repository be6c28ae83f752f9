package cli

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/engine/kafka/retry"
)

// Failover selects the node whose HTTP API a long-running Kafka command uses. It is not safe for
// concurrent use.
type Failover struct {
	c       *cobra.Command
	first   *HTTPClient
	listed  []string // the addresses in the command's flag
	last    string   // the address of the node in use
	cluster atomic.Pointer[api.ClusterStatus]
	reached atomic.Bool
}

// NewFailover starts at the node of ConsoleBesideKafka, which it asks for the other nodes in the
// background. The flag may list several addresses.
func NewFailover(c *cobra.Command, flag string, first *HTTPClient) *Failover {
	f := &Failover{c: c, first: first, last: first.At}
	if text, _ := c.Flags().GetString(flag); text != "" {
		f.listed = splitAddresses(text)
	}
	ctx := c.Context()
	go func() {
		cluster, err := fetchFrom(ctx, first, clusterArea, (*client.Client).Cluster)
		if err == nil { // needs a role
			f.cluster.Store(&cluster)
		}
		f.reached.Store(err == nil || errors.As(err, new(*api.Problem)))
	}()
	return f
}

func splitAddresses(text string) []string {
	return strings.Split(strings.ReplaceAll(text, " ", ""), ",")
}

// MayRecover reports whether a failure can be an outage, and not just a wrong address.
func (f *Failover) MayRecover() bool { return f.reached.Load() || len(f.listed) > 1 }

// Next returns a client for the next node. The brokers are the hosts of the Kafka cluster. They are
// tried with the first node's port unless the flag is set, which may name another cluster.
func (f *Failover) Next(ctx context.Context, brokers []string) *HTTPClient {
	all := f.addresses(brokers)
	for range all {
		f.last = all[(slices.Index(all, f.last)+1)%len(all)]
		if f.last == f.first.At {
			break
		}
		if other, err := consoleAt(f.c, f.last); err == nil && f.inCluster(ctx, other) {
			return other
		}
	}
	return f.first
}

// Within returns a client for the same node whose requests have a timeout.
func (at *HTTPClient) Within(timeout time.Duration) *HTTPClient {
	limited, web := *at, *at.Client
	limited.Client, web.Timeout = &web, timeout
	return &limited
}

// addresses returns the distinct addresses to try.
func (f *Failover) addresses(brokers []string) []string {
	all := append([]string{f.first.At}, f.listed...)
	_, port, err := net.SplitHostPort(f.first.At)
	if err != nil {
		return all // the Unix socket, whose rights no other node grants
	}
	if cluster := f.cluster.Load(); cluster != nil {
		for _, n := range cluster.Nodes {
			if n.ID != cluster.Node && n.Summary != nil && n.Summary.HTTP != "" {
				all = append(all, ReachedAt(n.Summary.HTTP, n.Address))
			}
		}
	}
	if f.listed == nil {
		for _, host := range brokers {
			all = append(all, net.JoinHostPort(host, port))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// inCluster guards against an address that a node has reported, but that leads to another cluster
// from here, as a loopback address can.
func (f *Failover) inCluster(ctx context.Context, at *HTTPClient) bool {
	cluster := f.cluster.Load()
	if cluster == nil || slices.Contains(f.listed, f.last) {
		return true
	}
	other, err := fetchFrom(ctx, at, clusterArea, (*client.Client).Cluster)
	return err == nil && other.ID == cluster.ID
}

// ReachedAt returns the address at which clients can reach a node's listener. The first argument is
// the address to which the listener is bound. If its host is a wildcard, that host is replaced with
// the host from the second argument, the address that other nodes use for the same node.
func ReachedAt(listens, peer string) string {
	host, port, err := net.SplitHostPort(listens)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return listens
	}
	if host, _, err = net.SplitHostPort(peer); err != nil {
		return listens
	}
	return net.JoinHostPort(host, port)
}

// Unavailable reports whether a request to the HTTP API may succeed later, or at another node.
func Unavailable(err error) bool {
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return problem.Status >= http.StatusInternalServerError || problem.Status == http.StatusTooManyRequests
	}
	exit, ok := errors.AsType[*ExitError](err)
	return (ok && exit.Code == ExitUnready) || errors.Is(err, context.DeadlineExceeded) || retry.Transient(err)
}

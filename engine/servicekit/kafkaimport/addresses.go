package kafkaimport

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// lookupTimeout limits the lookups of all host names in the two clusters' addresses.
const lookupTimeout = 3 * time.Second

// lookupHost is like net.Resolver.LookupHost.
type lookupHost func(ctx context.Context, host string) ([]string, error)

func (x *Reading) addAddress(host string, port int32) {
	if host != "" {
		x.addresses = append(x.addresses, net.JoinHostPort(host, strconv.Itoa(int(port))))
	}
}

// addressWarnings names the addresses that the cluster advertises although they are the source's. That
// is no obstacle, because the cluster may take over those addresses once the source has stopped.
func addressWarnings(ctx context.Context, lookup lookupHost, source, advertised []string) []string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	shared := slices.DeleteFunc(slices.Clone(advertised), func(own string) bool {
		return !slices.ContainsFunc(source, func(other string) bool { return sameAddress(ctx, lookup, own, other) })
	})
	if len(shared) == 0 {
		return []string{}
	}
	slices.Sort(shared)
	return []string{"this cluster advertises " + strings.Join(slices.Compact(shared), ", ") + ", as Kafka does, so its clients would read and write in Kafka. " +
		"Set advertised.listeners or kafka-advertise to each node's own address, and restart the nodes. " +
		"If the nodes will take over Kafka's addresses instead, stop Kafka before any client starts"}
}

// sameAddress compares two HOST:PORT. A name that cannot be resolved equals only itself.
func sameAddress(ctx context.Context, lookup lookupHost, a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	if portA != portB {
		return false
	}
	if strings.EqualFold(hostA, hostB) {
		return true
	}
	ipsA, _ := lookup(ctx, hostA)
	ipsB, _ := lookup(ctx, hostB)
	return slices.ContainsFunc(ipsA, func(ip string) bool { return slices.Contains(ipsB, ip) })
}

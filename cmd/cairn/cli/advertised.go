package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
)

// dialFunc opens a connection, like net.Dialer.DialContext.
type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// explainAdvertised wraps a Kafka client's dial function. If the client cannot connect to an address
// that is not one of the bootstrap addresses, the address came from the cluster's metadata, and the
// error names the setting that determines it.
func explainAdvertised(dial dialFunc, bootstrap []string) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" && !slices.Contains(bootstrap, address) {
			err = fmt.Errorf("%w (the cluster advertises %s for a node; `cairn doctor` tells whether that node is down; if it is running behind NAT or in a container, "+
				"start it with --kafka-advertise or CAIRN_KAFKA_ADVERTISE set to an address that clients can reach)", err, address)
		}
		return conn, err
	}
}

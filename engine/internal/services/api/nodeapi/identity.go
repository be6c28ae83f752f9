package nodeapi

import (
	"context"

	"cairn/engine/internal/control/metastore"
)

// DefaultHTTPData returns the cluster's default for the setting http-data, once this node's copy of the
// tree has the cluster's identity.
func (n *Node) DefaultHTTPData(ctx context.Context) (all bool, err error) {
	identity, err := metastore.New(n.Ensemble).AwaitIdentity(ctx)
	return identity.HTTPData, err
}

package accounts

import (
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// SessionKeyDue is the data of znode.PathSessionKeys from the request for a new key until package
// security has created that key, which must wait until all nodes support it.
const SessionKeyDue = "due"

// RequestSessionKeyOps returns the operations that request a new key for the passwords of ZooKeeper
// sessions.
func RequestSessionKeyOps() []jute.Op {
	return append([]jute.Op{{Type: znode.OpEnsure, Path: znode.PathSecret}}, metastore.Upsert(znode.PathSessionKeys, []byte(SessionKeyDue))...)
}

package acls

import (
	"maps"
	"path"
	"slices"

	v1 "cairn/engine/api"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/mqtt/rights"
)

// removeUser implements service.RemoveUserACLs. With allowEveryone, an empty table would open all
// topics, so the last ACL is replaced by one that denies.
func removeUser(t *znode.Tree, user string, allowEveryone bool) (ops []jute.Op) {
	stored := metastore.Children(t, rights.TablePath)
	for _, at := range slices.Sorted(maps.Keys(stored)) {
		if a, err := rights.Decode(path.Base(at), stored[at]); err == nil && a.User == user {
			ops = append(ops, jute.Op{Type: jute.OpDelete, Path: at, Version: -1})
		}
	}
	if allowEveryone && len(ops) > 0 && len(ops) == len(stored) {
		deny := v1.MQTTACL{User: user, Permission: rights.Deny, Operation: rights.Write, Filter: "#"}
		at := path.Join(rights.TablePath, rights.NameOf(deny))
		ops = append(ops, jute.Op{Type: jute.OpCreate2, Path: at, Data: table.EncodeJSON(deny), ACL: metastore.OpenACL})
	}
	return ops
}

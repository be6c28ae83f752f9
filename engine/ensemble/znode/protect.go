package znode

import (
	"strings"

	"cairn/engine/ensemble/jute"
)

// The subtree that holds cairn's own metadata. No client may write to it, regardless of its
// credentials. No client may read /cairn/secret. If the cluster has user accounts, a client
// without a role may not read /cairn/kafka and /cairn/holds either (Access.Barred), because they name
// topics and connectors.
const (
	PathCairn  = "/cairn"
	PathSecret = "/cairn/secret"
	PathKafka  = "/cairn/kafka"
	pathHolds  = "/cairn/holds"
)

// within reports whether path is root or one of its descendants.
func within(path, root string) bool {
	return strings.HasPrefix(path, root) && (len(path) == len(root) || path[len(root)] == '/')
}

// mayNotWrite reports whether a client is trying to write to /cairn or below it.
func (x *txn) mayNotWrite(path string) bool { return !x.acc.Internal && within(path, PathCairn) }

// Hidden reports whether a requester is denied access to path, regardless of its ACL and whether it
// exists.
func Hidden(path string, who Access) bool {
	return hidden(path, who) || !who.Internal && (isCairnUsage(path) || who.Barred && within(path, pathHolds))
}

// hidden is the part of Hidden that also applies to writes. It must be the same in all releases.
func hidden(path string, who Access) bool {
	return !who.Internal && (within(path, PathSecret) || who.Barred && within(path, PathKafka))
}

// MayRead reports whether a requester may read the znode at path, given its ACL list. It is checked
// for every watch event (Change.ACL), so clients are not notified about znodes that they cannot
// read.
func MayRead(path string, acls []jute.ACL, who Access) bool {
	return !Hidden(path, who) && Permits(acls, jute.PermRead, who)
}

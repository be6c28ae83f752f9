package metastore

import (
	"strconv"

	"cairn/engine/ensemble/znode"
)

// supportPath has a child znode, named by node ID, in which each member records what its release
// supports. Online members are asked directly; this record is for offline members.
const supportPath = "/cairn/features"

// The data of a znode under supportPath. Releases before 3a362fa write no such znode, and 3a362fa
// does not replace an existing one.
const (
	Support          = "security-policy,share-groups,mqtt,schemas"
	supportOf3a362fa = "security-policy"
)

// SupportPath returns the path of the znode in which a member records Support.
func SupportPath(node uint64) string { return supportPath + "/" + strconv.FormatUint(node, 10) }

// NotUpgraded returns the members that have run 3a362fa, and have not yet kept a later version. It
// omits members without a record, because a node that has never started must not block any feature.
// It returns nil if the tree cannot be read.
func (s *Store) NotUpgraded() (nodes []int32) {
	_ = s.View(func(t *znode.Tree) {
		c, _ := ServersIn(t)
		for _, member := range c.Servers {
			if data, _, _ := t.Peek(SupportPath(uint64(member.ID))); string(data) == supportOf3a362fa {
				nodes = append(nodes, int32(member.ID))
			}
		}
	})
	return nodes
}

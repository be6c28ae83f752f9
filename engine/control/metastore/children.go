package metastore

import (
	"path"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// Children returns the data of a znode's children, by path. The caller must not modify the data.
func Children(t *znode.Tree, parent string) map[string][]byte {
	found := map[string][]byte{}
	t.Walk(parent, func(p string, data []byte, _ jute.Stat) bool {
		if path.Dir(p) == parent {
			found[p] = data
		}
		return true
	})
	return found
}

package site

import "cairn/engine/internal/control/metastore"

// Follow returns a function that is like Name, but also works without a quorum.
func Follow(store *metastore.Store) (name func() string, _ error) {
	cached := store.Table(namePath, nil)
	return func() string {
		entry, _ := cached.Get("")
		return string(entry.Data)
	}, cached.Subscribe(nil)
}

package restart

import "cairn/engine/control/metastore"

// Follow returns a function that reports whether any node holds the lock, as far as this node knows.
// It also works without a quorum, but the lock cannot expire then.
func Follow(store *metastore.Store) (held func() bool, _ error) {
	cached := store.Table(lockPath)
	return func() bool {
		_, exists := cached.Get("")
		return exists
	}, cached.Subscribe(nil)
}

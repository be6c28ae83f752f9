package site

import (
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/servicekit/service"
)

// follow returns a function that is like Name, but also works without a quorum.
func follow(store *metastore.Store) (name service.SiteName, _ error) {
	cached := store.Table(namePath, nil)
	return func() string {
		entry, _ := cached.Get("")
		return string(entry.Data)
	}, cached.Subscribe(nil)
}

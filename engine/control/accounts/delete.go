package accounts

import (
	"context"
	"errors"
	"path"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// Deletion is a request to delete a user.
type Deletion struct {
	Name string
	// AllowEveryone is the setting allow.everyone.if.no.acl.found, with which the removal of a last
	// ACL would open its resource.
	AllowEveryone bool
	// OtherACLs, if not nil, returns the operations that remove the user's ACLs of a service.
	OtherACLs func(t *znode.Tree, user string, allowEveryone bool) []jute.Op
}

// DeleteUser deletes a user and the user's ACLs in one transaction, so that a later user of that
// name inherits no rights. The servers then close the user's connections.
func (a *Accounts) DeleteUser(ctx context.Context, q Deletion) error {
	if err := a.store.Sync(ctx); err != nil { // to see the ACLs that other nodes have just created
		return err
	}
	key, stored, ok := a.Users.EntryOf(q.Name)
	if !ok {
		return auth.ErrUnknown
	}
	for created := stored.Created; ok && stored.Created == created; _, stored, ok = a.Users.EntryOf(q.Name) {
		var ops []jute.Op
		if err := a.store.View(func(t *znode.Tree) { ops = q.aclOps(t) }); err != nil {
			return err
		}
		err := a.table.PutWith(ctx, key, nil, &stored, ops)
		if !errors.Is(err, auth.ErrAgain) || ctx.Err() != nil {
			return err
		}
	}
	return nil // a write with an unknown outcome has succeeded, or another one has deleted the user
}

func (q Deletion) aclOps(t *znode.Tree) (ops []jute.Op) {
	principal := acl.UserPrefix + q.Name
	if principal == acl.Anonymous || q.Name == acl.Wildcard { // these ACLs are for other clients
		return nil
	}
	var all []acl.Binding
	for at := range metastore.Children(t, catalog.ACLsPath) {
		if b, err := acl.ParseKey(path.Base(at)); err == nil {
			all = append(all, b)
		}
	}
	remove, add := acl.Revoke(all, principal, q.AllowEveryone)
	for _, b := range remove {
		ops = append(ops, jute.Op{Type: jute.OpDelete, Path: catalog.ACLPath(b), Version: -1})
	}
	for _, b := range add {
		ops = append(ops, jute.Op{Type: jute.OpCreate2, Path: catalog.ACLPath(b), ACL: metastore.OpenACL})
	}
	if q.OtherACLs != nil {
		ops = append(ops, q.OtherACLs(t, q.Name, q.AllowEveryone)...)
	}
	return ops
}

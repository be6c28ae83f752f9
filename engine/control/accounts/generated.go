package accounts

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"strings"

	"cairn/engine/auth"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// generatedPath holds a generatedPassword. The znode is never deleted, so that a cluster generates
// an admin only once. Backups do not include it.
const generatedPath = znode.PathSecret + "/generated-admin"

type generatedPassword struct {
	Password string `json:"password"`
	// ID is auth.GeneratedID of the user that has this password.
	ID string `json:"id"`
}

// ErrNoGeneratedPassword is the error of GeneratedPassword.
var ErrNoGeneratedPassword = errors.New("no user has a generated password: it was changed or restored from a backup, or the cluster has never generated one; " +
	"`cairn user passwd NAME` sets a password, and `cairn user create NAME --role admin` creates an admin")

// GenerateAdmin creates the user auth.GeneratedAdmin with a random password, unless the cluster has
// an admin, has a user of that name, or has generated one before. If several nodes call it at once,
// one of them creates the user.
func (a *Accounts) GenerateAdmin(ctx context.Context) (created bool, _ error) {
	for ctx.Err() == nil {
		stored, err := a.store.Read(generatedPath)
		_, hasAdmin := a.AdminExists()
		_, taken := a.Users.Find(auth.GeneratedAdmin)
		if err != nil || len(stored) > 0 || hasAdmin || taken {
			return false, err
		}
		if err := a.putGeneratedAdmin(ctx); !errors.Is(err, auth.ErrAgain) {
			return err == nil, err
		}
		if err := a.store.Sync(ctx); err != nil {
			return false, err
		}
	}
	return false, context.Cause(ctx)
}

func (a *Accounts) putGeneratedAdmin(ctx context.Context) error {
	password := strings.ToLower(rand.Text()) // 130 bits, and nothing that a shell or a URL would change
	user, err := a.Users.NewGeneratedAdmin(ctx, password)
	if err != nil {
		return err
	}
	data, _ := json.Marshal(generatedPassword{password, auth.GeneratedID(user)}) // strings always encode
	ops := []jute.Op{
		{Type: znode.OpEnsure, Path: znode.PathSecret},
		{Type: jute.OpCreate2, Path: generatedPath, Data: data, ACL: metastore.OpenACL},
	}
	return a.table.PutWith(ctx, auth.GeneratedAdmin, user, nil, ops)
}

// GeneratedPassword returns the password of the generated admin, or ErrNoGeneratedPassword once that
// user is gone or has another password.
func (a *Accounts) GeneratedPassword() (string, error) {
	data, err := a.store.Read(generatedPath)
	if err != nil {
		return "", err
	}
	var stored generatedPassword
	_, user, _ := a.Users.EntryOf(auth.GeneratedAdmin)
	if json.Unmarshal(data, &stored) != nil || stored.ID != auth.GeneratedID(user.Data) {
		return "", ErrNoGeneratedPassword
	}
	return stored.Password, nil
}

// DropGeneratedAdmin deletes the generated admin, if there is one. Call it after creating the admin
// that a configuration names.
func (a *Accounts) DropGeneratedAdmin(ctx context.Context) error {
	key, stored, ok := a.Users.EntryOf(auth.GeneratedAdmin)
	if !ok || !auth.IsGenerated(stored.Data) {
		return nil
	}
	return a.table.Put(ctx, key, nil, &stored)
}

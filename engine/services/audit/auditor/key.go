package auditor

import (
	"context"
	"crypto/rand"
	"fmt"

	"golang.org/x/mod/sumdb/note"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/services/audit"
)

const keyName = "cairn-audit"

// PublicKey returns the key that verifies new checkpoints, or "" if the cluster has none yet.
func (a *Auditor) PublicKey() (string, error) {
	data, err := a.store.Read(audit.KeyPath)
	if err != nil || data == nil {
		return "", err
	}
	_, public, err := audit.ParseKey(data)
	return public, err
}

// signer returns the cluster's key, and creates it if there is none.
func (a *Auditor) signer(ctx context.Context) (note.Signer, error) {
	data, err := a.store.Read(audit.KeyPath)
	if err == nil && data == nil {
		data, _, err = a.storeKey(ctx, func(data []byte) []jute.Op { return create(audit.Root, "key", data) })
	}
	if err != nil {
		return nil, err
	}
	signer, _, err := audit.ParseKey(data)
	return signer, err
}

// RotateKey replaces the cluster's key, and returns the new public key. The trails continue, and the
// workers sign each of them again.
func (a *Auditor) RotateKey(ctx context.Context) (public string, err error) {
	_, public, err = a.storeKey(ctx, func(data []byte) []jute.Op { return metastore.Upsert(audit.KeyPath, data) })
	return public, err
}

func (a *Auditor) storeKey(ctx context.Context, ops func(data []byte) []jute.Op) (data []byte, public string, err error) {
	private, public, err := note.GenerateKey(rand.Reader, keyName)
	if err == nil {
		data = []byte(private + "\n" + public)
		err = a.write(ctx, ops(data)...)
	}
	if err != nil {
		return nil, "", fmt.Errorf("create an audit key: %w", err)
	}
	a.deps.Log.Info("created a key to sign audit checkpoints", "public_key", public)
	return data, public, nil
}

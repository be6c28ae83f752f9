package auth

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"cairn/engine/auth/activity"
)

// Entry is the value that a Tree stores under a key.
type Entry struct {
	Data []byte
	// Version changes whenever Data changes. Created identifies the entry's creation: an entry that
	// is deleted and created again gets a different value.
	Version int32
	Created int64
}

// Tree is a key-value store for users or delegation tokens. It is backed by a subtree of znodes
// that ZooKeeper clients cannot read. The empty key addresses the root of the subtree. A Tree must
// be safe for concurrent use.
type Tree interface {
	Get(key string) (Entry, bool)
	Keys() []string
	// AnyExcept reports whether the tree has any key besides the given one. It must be cheap: it is
	// called for every unauthenticated request.
	AnyExcept(key string) bool
	// Put is a compare-and-set. It writes data, or deletes the entry if data is nil. The last
	// argument is the entry that the caller expects to replace, or nil if the caller expects no
	// entry. Put returns ErrAgain if the stored entry is not as expected, or if the outcome of the
	// write is unknown.
	Put(ctx context.Context, key string, data []byte, was *Entry) error
}

// Errors of Alter and Put.
var (
	ErrAgain   = errors.New("the user was modified concurrently; try again")
	ErrExists  = errors.New("a user with that name already exists")
	ErrUnknown = errors.New("no user with that name exists")
	// ErrTooManyUsers means that creating a user would exceed Users.Max.
	ErrTooManyUsers = errors.New("too many users")
)

// Client is an authenticated identity. A user who is deleted and then recreated with the same name
// is a different Client.
type Client struct {
	Name    string
	created int64
	foreign bool   // authenticated by the operator's own CA, token issuer or password list
	issuer  string // the cluster CA that signed the client's certificate, if any; see CertifiedBy
	// certificate is the id in that certificate, if it names a user of the cluster.
	certificate string
}

// Created returns the Entry.Created of the client's user, or 0 for an external client.
func (c Client) Created() int64 { return c.created }

// External returns an external client, meaning a client that was authenticated by the operator's
// own CA, token issuer or password list. Its name need not be a user of the cluster.
func External(name string) Client { return Client{Name: name, foreign: true} }

// Called returns the Client of the named user. If the cluster stores no such user, it returns an
// externally authenticated Client with that name (see External).
func (u *Users) Called(name string) Client {
	if _, e, ok := u.find(name); ok {
		return Client{Name: name, created: e.Created}
	}
	return External(name)
}

// Shows authenticates a client certificate that the cluster CA issued, given the user name and the
// certificate id that it contains. It fails if the user no longer exists, or if the certificate was
// revoked by giving the user a new certificate id.
func (u *Users) Shows(name, id string) (*Client, error) {
	user, e, ok := u.find(name)
	switch {
	case !ok:
		return nil, errUnknownUser
	case id == "" || user.Certificate() != id:
		return nil, refuse("the certificate of user %q has been revoked", name)
	}
	return &Client{Name: name, created: e.Created, certificate: id}, nil
}

// NewCertificates returns the certificate id to put into a user's new client certificate. A
// certificate is valid only while it contains the user's current id. A new id is generated if the
// user has none yet, or if the argument others is true, which revokes all certificates issued
// earlier.
func (u *Users) NewCertificates(ctx context.Context, name string, others bool) (id string, err error) {
	err = u.Alter(ctx, name, func(now User) (User, error) {
		if !now.Exists() {
			return now, ErrUnknown
		}
		if id = now.Certificate(); id == "" || others {
			id = rand.Text()
		}
		return now.WithCertificate(id), nil
	})
	return id, err
}

// Users stores the cluster's users. It is safe for concurrent use.
type Users struct {
	// Tokens holds the delegation tokens that clients may use with SCRAM; nil disables them. Set it
	// before the first login.
	Tokens *Delegations
	// Max is the maximum number of users; 0 means unlimited. Set it before the first change.
	Max int
	// ValidCA reports whether the cluster still accepts client certificates from the CA with the
	// given fingerprint; nil accepts all. Set it before the first login, and call Changed after its
	// result has changed.
	ValidCA func(fingerprint string) bool
	// Budget runs each change of a user, which may hash a password, when CPU time is available. By
	// default it does so at once. Set it before the first change.
	Budget func(work func())

	tree  Tree
	decoy [32]byte // key for fake salts of unknown users, used until the tree stores such a key

	limiter  loginLimiter
	activity activity.Log
	// hashing is held while a password is hashed or a token is checked, so that a flood of logins
	// uses at most one CPU.
	hashing sync.Mutex

	mu       sync.Mutex // protects watchers; no other lock is taken while it is held
	watchers []chan struct{}
}

// New returns a user store backed by tree.
func New(tree Tree) *Users {
	u := &Users{tree: tree, Budget: func(work func()) { work() }}
	_, _ = rand.Read(u.decoy[:]) // never fails
	return u
}

// Find returns the current state of the named user.
func (u *Users) Find(name string) (User, bool) {
	got, _, ok := u.find(name)
	return got, ok
}

func (u *Users) find(name string) (User, Entry, bool) {
	if CheckName(name) != nil {
		return User{}, Entry{}, false
	}
	e, ok := u.tree.Get(key(name))
	if !ok {
		return User{}, Entry{}, false
	}
	got, err := parseUser(name, e.Data)
	return got, e, err == nil
}

// All returns all users, sorted by name.
func (u *Users) All() []User {
	var list []User
	for _, k := range u.tree.Keys() {
		if name, ok := nameOf(k); ok {
			if got, ok := u.Find(name); ok {
				list = append(list, got)
			}
		}
	}
	slices.SortFunc(list, func(a, b User) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Is reports whether an authenticated client is still valid. A client becomes invalid when its user
// is deleted, when its certificate is revoked, or when the cluster CA that signed that certificate
// is replaced. A client that was authenticated externally (see External) needs no user.
func (u *Users) Is(c Client) bool {
	if c.foreign {
		return !u.issuerRetired(c)
	}
	_, valid := u.userOf(c)
	return valid
}

// RoleOf returns the role of an authenticated client. It returns NoRole if the client is no longer
// valid (see Is), or if the client was authenticated externally (see External).
func (u *Users) RoleOf(c Client) Role {
	user, valid := u.userOf(c)
	if !valid {
		return NoRole
	}
	return user.Role()
}

// userOf returns a client's user, and whether the client is still valid as that user.
func (u *Users) userOf(c Client) (_ User, valid bool) {
	user, e, exists := u.find(c.Name)
	revoked := c.certificate != "" && c.certificate != user.Certificate()
	return user, exists && !c.foreign && e.Created == c.created && !revoked && !u.issuerRetired(c)
}

// Count is the number of users.
func (u *Users) Count() int { return len(u.tree.Keys()) }

// Alter creates, updates or deletes a user. The change function receives the current user, who may
// not exist yet, and returns the new state. Alter calls that function again if a concurrent write
// interferes. Alter returns once the new state is visible on this node.
func (u *Users) Alter(ctx context.Context, name string, change func(User) (User, error)) error {
	if err := CheckName(name); err != nil {
		return err
	}
	if err := u.keepDecoy(ctx); err != nil {
		return err
	}
	for {
		var was *Entry
		now := User{Name: name}
		if e, ok := u.tree.Get(key(name)); ok {
			var err error
			if now, err = parseUser(name, e.Data); err != nil {
				return err
			}
			was = &e
		}
		var next User
		var err error
		u.Budget(func() { next, err = change(now) })
		if err != nil {
			return err
		}
		if next.MQTTOnly() && len(next.config) > 1 { // a role, a certificate or a ZooKeeper password
			return ErrMQTTOnly
		}
		if err := checkReserved(now, next); err != nil {
			return err
		}
		if was == nil && next.Exists() && u.Max > 0 && u.Count() >= u.Max {
			return fmt.Errorf("%w: the limit is %d; delete some, or give cairn more memory with --memory", ErrTooManyUsers, u.Max)
		}
		var data []byte
		if next.Exists() {
			if data, err = next.marshal(); err != nil {
				return err
			}
		}
		if err = u.tree.Put(ctx, key(name), data, was); !errors.Is(err, ErrAgain) || ctx.Err() != nil {
			return err
		}
		// ErrAgain can also mean an unknown outcome, so our write may have succeeded. Each
		// credential has a unique salt, so no other writer can have produced the same bytes: if the
		// stored data equals ours, our write was applied.
		if e, ok := u.tree.Get(key(name)); ok == (data != nil) && bytes.Equal(e.Data, data) {
			return nil
		}
	}
}

// Create creates a user with a password and a role. If zookeeper is true, the user can also log in
// to ZooKeeper with that password.
func (u *Users) Create(ctx context.Context, name, password string, role Role, zookeeper bool) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		now, err := now.vacate()
		if err != nil {
			return now, err
		}
		if now = now.WithRole(role); zookeeper {
			now = now.WithZooKeeper(password)
		}
		return now.WithPassword(password)
	})
}

// SetPassword changes a user's password.
func (u *Users) SetPassword(ctx context.Context, name, password string) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		if !now.Exists() {
			return now, ErrUnknown
		}
		return now.WithPassword(password)
	})
}

// Delete deletes a user, and leaves the user's ACLs alone. The servers then close that user's
// connections.
func (u *Users) Delete(ctx context.Context, name string) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		if !now.Exists() {
			return now, ErrUnknown
		}
		return User{Name: name}, nil
	})
}

// EntryOf returns the key and the stored entry of a user.
func (u *Users) EntryOf(name string) (_ string, _ Entry, ok bool) {
	_, e, ok := u.find(name)
	return key(name), e, ok
}

// keepDecoy stores a random key in the tree, unless the tree already holds one. All nodes use that
// key to derive the fake SCRAM salts that they send for nonexistent users (see decoyKey).
func (u *Users) keepDecoy(ctx context.Context) error {
	e, ok := u.tree.Get("")
	if ok && len(e.Data) > 0 {
		return nil
	}
	var was *Entry
	if ok {
		was = &e
	}
	if err := u.tree.Put(ctx, "", u.decoy[:], was); !errors.Is(err, ErrAgain) {
		return err
	}
	return nil // either another node stored a key first, or the next Alter will try again
}

// decoyKey returns the key from which fake SCRAM salts for nonexistent users are derived. Like a
// real salt, a fake salt is the same on every attempt and on every node, so a client cannot tell
// whether a user exists.
func (u *Users) decoyKey() []byte {
	if e, ok := u.tree.Get(""); ok && len(e.Data) > 0 {
		return e.Data
	}
	return u.decoy[:]
}

// decoyFor returns a fake credential for a nonexistent user. It matches no password.
func (u *Users) decoyFor(mechanism, name string) Credential {
	k := u.decoyKey()
	random := mac(sha256.New, k, "salt "+mechanism+" "+name)
	h := hashOf(mechanism)
	return Credential{
		Salt: salt(random[:17]), StoredKey: mac(h, k, "stored "+name), ServerKey: mac(h, k, "server "+name), Iterations: IterationsMin,
	}
}

// Watch returns a channel that is signaled after any user changes. Pending signals are coalesced.
func (u *Users) Watch() <-chan struct{} {
	ch := make(chan struct{}, 1)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.watchers = append(u.watchers, ch)
	return ch
}

// Changed signals every channel returned by Watch. The code that observes the users' znodes calls
// Changed after they change. Changed does not block and does not read the tree.
func (u *Users) Changed() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, ch := range u.watchers {
		select {
		case ch <- struct{}{}:
		default:
		}
	}
}

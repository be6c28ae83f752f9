package access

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
)

// Entry is what the tree holds under a key.
type Entry struct {
	Data []byte
	// Version changes with the data, and Created is another one for each entry that is made.
	Version int32
	Created int64
}

// Tree is where users are kept: a room of the replicated tree that no client can read. The key of
// the room itself is the empty one. Its methods may be called from any goroutine.
type Tree interface {
	Get(key string) (Entry, bool)
	Keys() []string
	// Any tells whether there are keys. It is asked for each request of strangers.
	Any() bool
	// Put writes an entry, or removes it where data is nil, if it still is the one that was read;
	// nil: there was none. ErrAgain: it has changed meanwhile, or nobody knows whether this was
	// written.
	Put(ctx context.Context, key string, data []byte, was *Entry) error
}

// Errors of Alter and Put.
var (
	ErrAgain   = errors.New("the user was changed meanwhile")
	ErrExists  = errors.New("there is a user of that name already")
	ErrUnknown = errors.New("there is no user of that name")
	// ErrTooManyUsers means that creating a user would exceed Users.Max.
	ErrTooManyUsers = errors.New("too many users")
)

// Client is a user who has logged in. One who was deleted and made anew is somebody else.
type Client struct {
	Name    string
	created int64
	foreign bool // see Vouched
}

// Vouched is a client for whom an authority of the operator's own vouches. It needs to be no user.
func Vouched(name string) Client { return Client{Name: name, foreign: true} }

// Called is the user of a name, or somebody who has shown elsewhere to have it.
func (u *Users) Called(name string) Client {
	if _, e, ok := u.find(name); ok {
		return Client{Name: name, created: e.Created}
	}
	return Vouched(name)
}

// Shows gives the user whose certificate a client has shown, by the name and the id in it.
func (u *Users) Shows(name, id string) (*Client, error) {
	user, e, ok := u.find(name)
	switch {
	case !ok:
		return nil, errNobody
	case id == "" || user.Certificate() != id:
		return nil, refuse("user %q has other certificates now", name)
	}
	return &Client{Name: name, created: e.Created}, nil
}

// NewCertificates gives the id for certificates of a user. The first one is drawn, and so is another
// one where certificates that were given out are to count no more.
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

// Users are those of the cluster. Its methods may be called from any goroutine.
type Users struct {
	// Tokens are those that clients may log in with by SCRAM; nil: there are none. It is set before
	// the first login.
	Tokens *Delegations
	// Max is how many users may be created; 0 means any number. It is set before the first change.
	Max int

	tree  Tree
	decoy [32]byte // see decoyKey

	guard   guard
	hashing sync.Mutex // held while a password is hashed, or a token checked: a flood of logins takes one processor at most

	mu       sync.Mutex // protects watchers; nothing is called while it is held
	watchers []chan struct{}
}

// New gives the users in a tree.
func New(tree Tree) *Users {
	u := &Users{tree: tree}
	_, _ = rand.Read(u.decoy[:]) // never fails
	return u
}

// Find gives a user as the tree has it now.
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

// All are the users, by name.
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

// Is tells whether a client that has logged in is still a user.
func (u *Users) Is(c Client) bool {
	if c.foreign {
		return true
	}
	_, e, ok := u.find(c.Name)
	return ok && e.Created == c.created
}

// RoleOf is the role of a client that has logged in; of one who is gone, none.
func (u *Users) RoleOf(c Client) Role {
	user, e, ok := u.find(c.Name)
	if !ok || c.foreign || e.Created != c.created {
		return NoRole
	}
	return user.Role()
}

// Any tells whether there are users.
func (u *Users) Any() bool { return u.tree.Any() }

// Count is the number of users.
func (u *Users) Count() int { return len(u.tree.Keys()) }

// Alter changes a user, or makes or deletes one: change is given the user as it is, who may not
// exist, and may be called more than once. It returns when this node shows the change.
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
		next, err := change(now)
		if err != nil {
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
		// A credential has a salt of its own: what looks like this change is this change.
		if e, ok := u.tree.Get(key(name)); ok == (data != nil) && bytes.Equal(e.Data, data) {
			return nil
		}
	}
}

// Create makes a user with a password, who may log in to ZooKeeper with it too if that is wanted.
func (u *Users) Create(ctx context.Context, name, password string, role Role, zookeeper bool) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		if now.Exists() {
			return now, ErrExists
		}
		if now = now.WithRole(role); zookeeper {
			now = now.WithZooKeeper(password)
		}
		return now.WithPassword(password)
	})
}

// SetPassword gives a user another password.
func (u *Users) SetPassword(ctx context.Context, name, password string) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		if !now.Exists() {
			return now, ErrUnknown
		}
		return now.WithPassword(password)
	})
}

// Delete deletes a user. Its connections end.
func (u *Users) Delete(ctx context.Context, name string) error {
	return u.Alter(ctx, name, func(now User) (User, error) {
		if !now.Exists() {
			return now, ErrUnknown
		}
		return User{Name: name}, nil
	})
}

// keepDecoy writes decoyKey's key, once for the cluster.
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
	return nil // another node was quicker, or the next change tries again
}

// decoyKey makes the salts of users that do not exist: the same ones each time and on every node,
// so that a client cannot tell them from others.
func (u *Users) decoyKey() []byte {
	if e, ok := u.tree.Get(""); ok && len(e.Data) > 0 {
		return e.Data
	}
	return u.decoy[:]
}

// decoyFor is a credential that no password fits.
func (u *Users) decoyFor(mechanism, name string) Credential {
	k := u.decoyKey()
	random := mac(sha256.New, k, "salt "+mechanism+" "+name)
	h := hashOf(mechanism)
	return Credential{
		Salt: salt(random[:17]), StoredKey: mac(h, k, "stored "+name), ServerKey: mac(h, k, "server "+name), Iterations: IterationsMin,
	}
}

// Watch gives a channel that gets something after each change of a user; it holds one at most.
func (u *Users) Watch() <-chan struct{} {
	ch := make(chan struct{}, 1)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.watchers = append(u.watchers, ch)
	return ch
}

// Changed is called by whoever follows the tree. It does not block and does not look into the tree.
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

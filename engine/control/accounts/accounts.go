// Package accounts stores the cluster's users, its delegation tokens and its certificate authority
// (CA) in the replicated tree, and serves the CA certificate over HTTP. It also replaces the CA on
// request (rotation.go).
//
// The rules for passwords, roles and certificates are in package auth; this package must only
// connect them to storage and HTTP. It runs one goroutine while it waits for the first user, and
// one while it creates the CA. Close stops both.
package accounts

import (
	"context"
	"fmt"
	"log/slog"

	"cairn/engine/auth"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/znode"
	"cairn/platform/admission"
)

// The znodes that hold credentials. ZooKeeper clients cannot read them. A backup includes the users
// if the operator asks for that, and never includes the tokens.
const (
	// UsersPath has one child znode per user.
	UsersPath  = znode.PathSecret + "/users"
	tokensPath = znode.PathSecret + "/tokens" // one child znode per delegation token
)

// Config configures Accounts.
type Config struct {
	// UsersMax limits the number of users.
	UsersMax int
	// ClusterID becomes part of the CA's name if this node creates the CA.
	ClusterID string
	// AdvertisedHosts are added to the names in this node's certificate.
	AdvertisedHosts []string
}

// Deps are the dependencies of Accounts.
type Deps struct {
	Ensemble *ensemble.Ensemble
	Log      *slog.Logger
	// Logins is the node's CPU budget for handshakes and password checks; nil means no limit.
	Logins *admission.Budget
	// EnsembleHosts, if not nil, returns the hosts under which the other nodes know this node. They
	// are added to the names in this node's certificate.
	EnsembleHosts func() []string
}

// Accounts holds the cluster's users, tokens and CA. Its fields do not change after Open, and its
// methods may be called from any goroutine.
type Accounts struct {
	Users  *auth.Users
	Tokens *metastore.Table
	CA     *CA
	Logins *admission.Budget

	store  *metastore.Store
	table  *metastore.Table // of Users
	cancel context.CancelFunc
}

// Open returns Accounts that follow the replicated tree. It subscribes to the znodes of the users,
// the delegation tokens and the CA, in that order.
func Open(cfg Config, deps Deps) (*Accounts, error) {
	store := metastore.New(deps.Ensemble)
	users := store.Table(UsersPath)
	a := &Accounts{Users: auth.New(users), Tokens: store.Table(tokensPath), Logins: deps.Logins}
	a.store = store
	a.table = users
	users.Guard = a.keepLastAdmin
	a.Users.Max = cfg.UsersMax
	a.Users.Budget = deps.Logins.Do
	err := users.Subscribe(a.Users.Changed)
	if err == nil {
		err = a.Tokens.Subscribe(nil)
	}
	if err != nil {
		return nil, fmt.Errorf("users: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	a.CA, a.cancel = &CA{cfg: cfg, deps: deps, store: store, ctx: ctx, loaded: make(chan struct{})}, cancel
	// When a CA is replaced, the servers close its clients' connections, as they do for deleted users.
	a.Users.ValidCA, a.CA.onChange = a.CA.isValid, a.Users.Changed
	if _, err := deps.Ensemble.Subscribe(CAPath, a.CA.apply); err != nil {
		cancel()
		return nil, err
	}
	return a, nil
}

// Close tells the background goroutines to stop. It does not wait for them.
func (a *Accounts) Close() error {
	a.cancel()
	return nil
}

// UserChange is a request to create or change a user. A client with the join secret sends it as
// JSON.
type UserChange struct {
	Name     string `json:"name"`
	Password string `json:"password,omitempty"`
	Role     string `json:"role,omitempty"`   // the role of a new user
	Others   bool   `json:"others,omitempty"` // revoke the user's earlier certificates
	// ZooKeeper also lets the user log in to ZooKeeper with the password. That requires storing a
	// value that is equivalent to the password. NoZooKeeper turns this off again. If a password
	// change sets neither, the user keeps the earlier choice.
	ZooKeeper   bool `json:"zookeeper,omitempty"`
	NoZooKeeper bool `json:"no_zookeeper,omitempty"`
	// Initial applies to a creation with the join secret. The user is then created only if the cluster
	// has never had a security policy. Otherwise the error has the text of auth.ErrSecured. With a
	// node that is too old for this, the error matches errors.ErrUnsupported.
	Initial bool `json:"-"`
	// PasswordHash, a result of auth.HashPassword, replaces Password and ZooKeeper.
	PasswordHash string `json:"password_hash,omitempty"`
}

// CreateUser creates a user with the request's name, password and role.
func (a *Accounts) CreateUser(ctx context.Context, q UserChange) error {
	role, err := auth.ParseRole(q.Role)
	if err != nil {
		return err
	}
	if q.PasswordHash != "" {
		return a.Users.CreateHashed(ctx, q.Name, q.PasswordHash, role)
	}
	return a.Users.Create(ctx, q.Name, q.Password, role, q.ZooKeeper)
}

// SetPassword changes a user's password to the request's password.
func (a *Accounts) SetPassword(ctx context.Context, q UserChange) error {
	if q.PasswordHash != "" {
		return a.Users.Alter(ctx, q.Name, func(current auth.User) (auth.User, error) {
			if !current.Exists() {
				return current, auth.ErrUnknown
			}
			return current.WithHash(q.PasswordHash)
		})
	}
	if q.ZooKeeper || q.NoZooKeeper {
		return a.Users.SetPasswordAndZooKeeper(ctx, q.Name, q.Password, !q.NoZooKeeper)
	}
	return a.Users.SetPassword(ctx, q.Name, q.Password)
}

// Certificate is a new client certificate. Both fields are in PEM format.
type Certificate struct {
	// Key is the user's private key and certificate.
	Key string `json:"key"`
	// Authority is the CA certificate with which clients verify the nodes.
	Authority string `json:"authority"`
}

// IssueCertificate issues a client certificate for a user. It creates the CA if there is none.
func (a *Accounts) IssueCertificate(ctx context.Context, q UserChange) (Certificate, error) {
	id, err := a.Users.NewCertificates(ctx, q.Name, q.Others)
	if err != nil {
		return Certificate{}, err
	}
	if err := a.CA.ensure(ctx); err != nil {
		return Certificate{}, err
	}
	ca := a.CA.Authority()
	key, err := ca.User(q.Name, id)
	if err != nil {
		return Certificate{}, fmt.Errorf("certificate: %w", err)
	}
	if next := ca.Next(); next != nil {
		if err := a.recordIssuer(ctx, q.Name, next.Fingerprint()); err != nil {
			return Certificate{}, err
		}
	}
	return Certificate{Key: string(key), Authority: string(ca.Certificate())}, nil
}

// recordIssuer notes that a user has received a certificate from the next CA of an overlap.
func (a *Accounts) recordIssuer(ctx context.Context, name, fingerprint string) error {
	return a.Users.Alter(ctx, name, func(current auth.User) (auth.User, error) {
		if !current.Exists() {
			return current, auth.ErrUnknown
		}
		return current.WithIssuer(fingerprint), nil
	})
}

// CACertificate returns the CA certificate in PEM format. It creates the CA if there is none.
func (a *Accounts) CACertificate(ctx context.Context) ([]byte, error) {
	if err := a.CA.ensure(ctx); err != nil {
		return nil, err
	}
	return a.CA.Authority().Certificate(), nil
}

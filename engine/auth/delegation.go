package auth

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"
)

// Delegation is a delegation token (KIP-48): it lets a program act as the token's owner for a
// limited time, without the owner's password. The token's secret is not stored. The token's znode
// holds only a random seed, from which the secret can be computed only with the cluster's HMAC key
// (DelegationRules.Key).
type Delegation struct {
	ID    string `json:"-"`
	Seed  string `json:"seed"`  // the token's secret is the HMAC of Seed
	Owner string `json:"owner"` // a principal, such as User:anna
	// User is the creation stamp of the owner's account (Client.created), which tells that account
	// from a later account with the same name. It is 0 if the owner was authenticated externally.
	User      int64     `json:"user,omitempty"`
	Requester string    `json:"requester"`
	Renewers  []string  `json:"renewers,omitempty"`
	Issued    time.Time `json:"issued"`
	Last      time.Time `json:"last"` // maximum expiry time; renewals cannot exceed it
	Expires   time.Time `json:"expires"`
}

// Of returns a copy of the token with the given owner.
func (d Delegation) Of(owner Client) Delegation {
	d.Owner, d.User = userKind+owner.Name, owner.created
	return d
}

func (d Delegation) owner() Client {
	return Client{Name: strings.TrimPrefix(d.Owner, userKind), created: d.User, foreign: d.User == 0}
}

// userKind is the prefix of every user principal.
const userKind = "User:"

// MayRenew reports whether a client may renew or expire the token.
func (d Delegation) MayRenew(who Client) bool {
	who.issuer, who.certificate = "", "" // how the owner has logged in does not matter
	return d.owner() == who || d.Owner != userKind+who.Name && d.Concerns(userKind+who.Name)
}

// Concerns reports whether principal is the token's owner or one of its renewers.
func (d Delegation) Concerns(principal string) bool {
	return d.Owner == principal || slices.Contains(d.Renewers, principal)
}

func (d Delegation) expired(now time.Time) bool { return d.Last.Before(now) || d.Expires.Before(now) }

// DelegationRules holds the delegation.token.* settings.
type DelegationRules struct {
	Key  string        // HMAC key, the same on every node; empty disables tokens
	Last time.Duration // maximum lifetime of a token, including renewals
	Each time.Duration // time until a token expires unless it is renewed
}

// Errors returned by Delegations. The Kafka server maps each to a Kafka error code.
var (
	ErrNoToken    = errors.New("delegation token not found")
	ErrNotRenewer = errors.New("the client is neither the owner nor a renewer of the delegation token")
	ErrTokenOver  = errors.New("delegation token has expired")
	ErrManyTokens = errors.New("too many delegation tokens exist, or this token has too many renewers")
)

// Limits on delegation tokens. Any authenticated client may create tokens, and every node keeps all
// of them in memory.
const (
	delegationsMax     = 10_000 // per cluster
	delegationsEachMax = 1000   // per requester
	delegationBytesMax = 4 << 10
)

// Delegations stores the cluster's delegation tokens. It is safe for concurrent use.
type Delegations struct {
	tree  Tree
	rules DelegationRules
}

// NewDelegations returns a token store backed by tree. It returns nil if rules.Key is empty, which
// means that delegation tokens are disabled.
func NewDelegations(tree Tree, rules DelegationRules) *Delegations {
	if rules.Key == "" {
		return nil
	}
	return &Delegations{tree, rules}
}

// Secret returns the token's HMAC, which a client presents as its password.
func (d *Delegations) Secret(t Delegation) []byte {
	m := hmac.New(sha512.New, []byte(d.rules.Key))
	m.Write([]byte(t.Seed))
	return m.Sum(nil)
}

// idOf derives a token's id from its secret. The id reveals nothing about the secret.
func idOf(secret []byte) string {
	sum := sha512.Sum512(secret)
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

func (d *Delegations) get(id string) (t Delegation, e Entry, ok bool) {
	if id == "" || strings.Contains(id, "/") || len(id) > nameMax {
		return t, e, false
	}
	e, ok = d.tree.Get(id)
	if !ok || json.Unmarshal(e.Data, &t) != nil {
		return t, e, false
	}
	t.ID = id
	return t, e, true
}

// All returns the unexpired tokens, sorted by id.
func (d *Delegations) All(now time.Time) (list []Delegation) {
	for _, id := range d.tree.Keys() {
		if t, _, ok := d.get(id); ok && !t.expired(now) {
			list = append(list, t)
		}
	}
	slices.SortFunc(list, func(a, b Delegation) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func (d *Delegations) put(ctx context.Context, t Delegation, was *Entry) error {
	data, err := json.Marshal(t)
	if err == nil && len(data) > delegationBytesMax {
		err = ErrManyTokens
	}
	if err != nil {
		return err
	}
	return d.tree.Put(ctx, t.ID, data, was)
}

// Create creates a token with the owner, requester and renewers given in t. The argument last is
// the token's maximum lifetime. If the number of tokens is near a limit, Create first deletes the
// expired tokens.
func (d *Delegations) Create(ctx context.Context, t Delegation, last time.Duration, now time.Time) (Delegation, error) {
	// Count the tokens only if there are enough of them to reach the per-requester limit, which is
	// lower than the per-cluster limit.
	if ids := d.tree.Keys(); len(ids) >= delegationsEachMax {
		all, own := 0, 0
		for _, id := range ids {
			other, e, ok := d.get(id)
			if ok && other.expired(now) && d.tree.Put(ctx, id, nil, &e) == nil {
				continue
			}
			if all++; other.Requester == t.Requester {
				own++
			}
		}
		if own >= delegationsEachMax || all >= delegationsMax {
			return t, ErrManyTokens
		}
	}
	if last <= 0 || last > d.rules.Last {
		last = d.rules.Last
	}
	now = now.Truncate(time.Millisecond)
	t.Seed = rand.Text()
	t.ID, t.Issued, t.Last, t.Expires = idOf(d.Secret(t)), now, now.Add(last), now.Add(min(last, d.rules.Each))
	return t, d.put(ctx, t, nil)
}

// sweep deletes a token if it has expired, and reports whether it did.
func (d *Delegations) sweep(ctx context.Context, id string, now time.Time) bool {
	t, e, ok := d.get(id)
	return ok && t.expired(now) && d.tree.Put(ctx, id, nil, &e) == nil
}

// Sweep deletes all expired tokens.
func (d *Delegations) Sweep(ctx context.Context, now time.Time) {
	for _, id := range d.tree.Keys() {
		d.sweep(ctx, id, now)
	}
}

// Renew sets the expiry time of the token with the given secret to the current time plus period,
// and returns the new expiry time. If the argument ends is false, Renew implements
// RenewDelegationToken. If it is true, Renew implements ExpireDelegationToken, and a negative
// period deletes the token immediately.
func (d *Delegations) Renew(ctx context.Context, secret []byte, who Client, period time.Duration, ends bool, now time.Time) (time.Time, error) {
	for {
		t, was, found := d.get(idOf(secret))
		var err error
		switch {
		case !found:
			return now, ErrNoToken
		case !ends && t.expired(now):
			return now, ErrTokenOver
		case !t.MayRenew(who):
			return now, ErrNotRenewer
		case ends && period < 0:
			t.Expires = now
			err = d.tree.Put(ctx, t.ID, nil, &was)
		case t.expired(now):
			return now, ErrTokenOver
		default:
			if !ends && (period <= 0 || period > d.rules.Each) {
				period = d.rules.Each
			}
			if t.Expires = now.Add(period).Truncate(time.Millisecond); t.Expires.After(t.Last) {
				t.Expires = t.Last
			}
			err = d.put(ctx, t, &was)
		}
		if !errors.Is(err, ErrAgain) || ctx.Err() != nil {
			return t.Expires, err
		}
	}
}

// credential returns the SCRAM credential against which a login with the token is checked.
func (d *Delegations) credential(id, mechanism string, now time.Time) (c Credential, t Delegation, ok bool) {
	t, _, ok = d.get(id)
	if !ok || t.expired(now) {
		return c, t, false
	}
	c, err := FromPassword(mechanism, base64.StdEncoding.EncodeToString(d.Secret(t)))
	return c, t, err == nil
}

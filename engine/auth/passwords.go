package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"
)

// Passwords authenticates clients that send their password with every request, as in HTTP Basic
// authentication (RFC 7617). Hashing a password takes milliseconds by design, so a verified
// password is cached for a while under a keyed hash. Passwords is safe for concurrent use.
type Passwords struct {
	users *Users
	now   func() time.Duration
	key   [32]byte // HMAC key for the cache; random per process
	mqtt  bool     // imported passwords are valid

	mu    sync.Mutex // protects known; no other lock is taken while it is held
	known map[[32]byte]knownPassword
}

type knownPassword struct {
	who     Client
	version int32 // version of the user's znode; a change to the user invalidates the cache entry
	until   time.Duration
}

const (
	knownTime = 10 * time.Minute // a cache entry expires this long after its last use
	knownMax  = 256
)

// ErrGuessed is the Refusal of a login after too many failed ones. It does not say whether the
// password was right.
var ErrGuessed = errRateLimited

// NewPasswords returns a password checker for the given users. The now function must read the same
// monotonic clock that all other logins use.
func NewPasswords(users *Users, now func() time.Duration) *Passwords {
	p := &Passwords{users: users, now: now, known: map[[32]byte]knownPassword{}}
	_, _ = rand.Read(p.key[:]) // never fails
	return p
}

// NewMQTTPasswords is like NewPasswords, and also accepts the passwords of imported users.
func NewMQTTPasswords(users *Users, now func() time.Duration) *Passwords {
	p := NewPasswords(users, now)
	p.mqtt = true
	return p
}

// Check authenticates a name and password sent from an address. Any error is a *Refusal.
func (p *Passwords) Check(from netip.Addr, name, password string) (Client, error) {
	fingerprint := [32]byte(mac(sha256.New, p.key[:], fmt.Sprintf("%d %s%s", len(name), name, password)))
	user, entry, _ := p.users.find(name)
	if user.MQTTOnly() { // Mosquitto ignores the rest, so firmware may send a C string's terminator
		password, _, _ = strings.Cut(password, "\x00")
	}
	now := p.now()
	if who, ok := p.remembered(fingerprint, entry, now); ok {
		// The limit applies to cached passwords too, or a client could go on guessing.
		if err := p.users.LimitGuesses(name, from, now, true); err != nil {
			return Client{}, err
		}
		return who, nil
	}
	login, err := p.users.Begin(Plain, from, now)
	if err != nil {
		return Client{}, err
	}
	login.mqtt = p.mqtt
	_, who, err := login.Step([]byte("\x00" + name + "\x00" + password))
	if err != nil {
		return Client{}, err
	}
	p.remember(fingerprint, knownPassword{who: *who, version: entry.Version, until: now + knownTime})
	return *who, nil
}

func (p *Passwords) remembered(fingerprint [32]byte, is Entry, now time.Duration) (Client, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	k, ok := p.known[fingerprint]
	if !ok || now > k.until || k.who.created != is.Created || k.version != is.Version {
		delete(p.known, fingerprint)
		return Client{}, false
	}
	k.until = now + knownTime
	p.known[fingerprint] = k
	return k.who, true
}

// remember caches a verified password. If the cache is full, it evicts the least recently used
// entry.
func (p *Passwords) remember(fingerprint [32]byte, k knownPassword) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.known) >= knownMax {
		first, until := fingerprint, k.until+1
		for m, other := range p.known {
			if other.until < until {
				first, until = m, other.until
			}
		}
		delete(p.known, first)
	}
	p.known[fingerprint] = k
}

// Needed reports whether clients must authenticate, which is the case once the owner has created a user.
func (p *Passwords) Needed() bool { return p.users.Any() }

// Possible reports whether any user can log in.
func (p *Passwords) Possible() bool { return p.users.AnyLogin() }

// Knows reports whether a user exists.
func (p *Passwords) Knows(name string) bool {
	_, ok := p.users.Find(name)
	return ok
}

// RoleOf returns the role of a client that Check has authenticated.
func (p *Passwords) RoleOf(c Client) Role { return p.users.RoleOf(c) }

package kafkaserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"cairn/engine/auth"
	"cairn/engine/kafka/wire"
	"cairn/platform/admission"
	"cairn/platform/sockio"
)

// login is the authentication state of a connection. Except for its atomic fields, only the reader
// goroutine uses it.
type login struct {
	policyState
	budget *admission.Login // nil unless a listener has accepted the connection
	// mechanisms are the SASL mechanisms that the client may use, or nil if it does not use SASL.
	mechanisms   []string
	unauthorized unauthorized
	delegator    *delegator // the client for which a service has opened the connection, or nil

	attempt *auth.Login                 // the SASL exchange in progress, or nil
	raw     bool                        // SASL messages arrive without Kafka request headers (SaslHandshake version 0)
	who     atomic.Pointer[auth.Client] // nil until the client has authenticated
	began   time.Duration               // monotonic time of the last SaslHandshake
	lasts   time.Duration               // lifetime of the SASL session; 0 means unlimited
	until   time.Duration               // monotonic time by which the client must re-authenticate; 0 means never
	byToken bool                        // authenticated with a delegation token, and so may not use the token APIs
	failed  error                       // if set, the connection is closed with this error after the response is sent
	use     atomic.Pointer[allowance]   // the client's cached quotas
	known   func() bool                 // counts the connection as authenticated; false if that limit is reached
}

// errLogin closes the connection of a client that fails to authenticate.
var errLogin = errors.New("authentication failed")

const (
	// loginTime is the idle timeout of an unauthenticated connection.
	loginTime = 30 * time.Second
	// loginAgainMin is the minimum interval between two authentications on one connection
	// (KafkaChannel.MIN_REAUTH_INTERVAL_ONE_SECOND_NANOS).
	loginAgainMin = time.Second
)

// requiresSASL reports whether the client authenticates with SASL.
func (c *conn) requiresSASL() bool { return len(c.login.mechanisms) > 0 }

// checkAuthenticated returns an error if a request may not be read in the current authentication
// state. Before authentication and during re-authentication, only ApiVersions, SaslHandshake and
// SaslAuthenticate are allowed. The body of any other request is never read.
func (c *conn) checkAuthenticated(key int16, length int) error {
	if err := c.checkPolicy(key, length); err != nil || !c.requiresSASL() {
		return err
	}
	l := &c.login
	in := l.who.Load() != nil
	switch {
	case key == wire.KeyApiVersions, key == keySASLHandshake, key == keySASLAuthenticate:
		if most := c.server.limits.FrameBytesBeforeLoginMax; !in && length > most {
			return fmt.Errorf("%w: request of %d bytes exceeds the limit of %d for unauthenticated clients", wire.ErrFrame, length, most)
		}
		return nil
	case !in, l.attempt != nil:
		return fmt.Errorf("%w: the client sent a request before completing SASL authentication", errLogin)
	case l.until != 0 && c.server.deps.Clock.Now().Mono > l.until:
		return fmt.Errorf("%w: the client did not re-authenticate in time (connections.max.reauth.ms)", errLogin)
	}
	return nil
}

// idle returns the connection's idle timeout. 0 means no timeout.
func (c *conn) idle() time.Duration {
	idle := c.server.settings().ConnectionsIdle
	if c.mustAuthenticate() && (idle <= 0 || idle > loginTime) {
		return loginTime
	}
	return idle
}

// step processes one SASL message from the client. A failure is reported only after a delay, to
// slow down password guessing, and closes the connection.
func (c *conn) step(message []byte) (response []byte, err error) {
	s, l := c.server, &c.login
	var began time.Time
	var who *auth.Client
	if dropped := l.budget.Do(func() {
		began = time.Now()
		response, who, err = l.attempt.Step(message)
	}); dropped != nil {
		l.failed = dropped
		return nil, dropped
	}
	if was := l.who.Load(); err == nil && who != nil && was != nil && *was != *who {
		err = errors.New("the client tried to re-authenticate as a different user")
	}
	if err == nil && who != nil {
		l.who.Store(who)
		c.identity.Store(nil)
		// Check that the user still exists. If it was deleted during this login, closeDeletedUsers
		// may have run before l.who was set, and missed this connection.
		if !s.deps.Users.Is(*who) {
			err = errUserGone
		}
	}
	if err == nil && who != nil && !l.known() {
		err = errors.New("the limit of authenticated connections is reached")
	}
	if err != nil {
		if errors.Is(err, auth.ErrGuessed) {
			s.loginsBlocked.Inc()
		} else {
			s.notLoggedIn.Inc()
		}
		l.failed = fmt.Errorf("%w: %w", errLogin, err)
		defer l.budget.Fail() // after the delay, so that the client is not evicted before its response
		select {
		case <-time.After(s.cfg.LoginFailedDelay - time.Since(began)): // hides how long the check took
		case <-c.ctx.Done():
		}
		return nil, l.failed
	}
	if who != nil {
		s.loggedIn.Inc()
		now := s.deps.Clock.Now()
		l.lasts = s.cfg.LoginAgain
		if ends := l.attempt.Ends; !ends.IsZero() && (l.lasts <= 0 || ends.Sub(now.ForCredentials()) < l.lasts) {
			l.lasts = max(ends.Sub(now.ForCredentials()), time.Millisecond) // 0 would mean unlimited
		}
		l.byToken = l.attempt.ByToken
		l.attempt, l.raw, l.until = nil, false, 0
		if l.lasts > 0 {
			l.until = now.Mono + l.lasts
		}
	}
	return response, nil
}

// rawStep reads one length-prefixed SASL message without a Kafka request header, and responds in
// the same format (SaslHandshake version 0, KIP-43).
func (c *conn) rawStep() error {
	if err := c.waitForBudget(c.server.table.find(keySASLHandshake), 0); err != nil {
		return err
	}
	c.setReadDeadline(time.Now().Add(loginTime))
	var length [4]byte
	if _, err := io.ReadFull(c.reader, length[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n > auth.MessageMax {
		return fmt.Errorf("%w: SASL message of %d bytes exceeds the limit of %d", wire.ErrFrame, n, auth.MessageMax)
	}
	message := make([]byte, n)
	if _, err := io.ReadFull(c.reader, message); err != nil {
		return err
	}
	response, err := c.step(message)
	if err != nil {
		return err
	}
	_, err = c.writer.Send([]sockio.Part{{Bytes: append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...)}})
	return err
}

var errUserGone = fmt.Errorf("%w: the user was deleted, or the client certificate was revoked, or its CA was replaced", errLogin)

// closeDeletedUsers closes the connections of deleted users whenever the users change. It runs
// until the server stops.
func (s *Server) closeDeletedUsers(changes <-chan struct{}) {
	for {
		select {
		case <-changes:
		case <-s.ctx.Done():
			return
		}
		users := map[auth.Client][]*conn{}
		s.mu.Lock()
		for c := range s.conns.all() {
			if who := c.login.who.Load(); who != nil {
				users[*who] = append(users[*who], c)
			}
		}
		s.mu.Unlock()
		for who, conns := range users {
			if s.deps.Users.Is(who) {
				continue
			}
			for _, c := range conns {
				c.shut(errUserGone)
			}
		}
	}
}

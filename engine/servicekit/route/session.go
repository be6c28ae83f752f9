package route

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"cairn/engine/auth"
	"cairn/engine/base/limits"
	"cairn/engine/control/rescue"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/host"
)

// SecretHeader carries the secret of a session.
const SecretHeader = "X-Cairn-Session"

// sessions holds the login sessions of browsers. They exist only in this node's memory.
//
// A session's token has two halves, and a request needs both. The cookie is hidden from scripts, but
// browsers send it to every port of the host. The secret stays with the page's origin, but its scripts
// can read it.
type sessions struct {
	mu   sync.Mutex                     // protects open; no other lock is taken while it is held
	open map[[sha256.Size]byte]*session // by the hash of the token, so that a lookup's duration reveals nothing
}

type session struct {
	user        auth.Client
	stamp       host.Stamp // of the password at login
	joinSecret  string     // set instead of stamp in a rescue session
	began, used time.Duration
}

// add starts a session and returns the halves of its token.
func (s *sessions) add(login session, now time.Duration) (cookie, secret string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[[sha256.Size]byte]*session{}
	}
	s.evict(limits.APISessionsPerUserMax, func(o *session) bool { return o.user.Name == login.user.Name })
	s.evict(limits.APISessionsMax, func(*session) bool { return true })
	cookie, secret = rand.Text(), rand.Text()
	login.began, login.used = now, now
	s.open[sha256.Sum256([]byte(tokenOf(cookie, secret)))] = &login
	return cookie, secret
}

func tokenOf(cookie, secret string) string { return cookie + "." + secret }

// evict ends the least recently used of the matching sessions if there are as many as the limit.
func (s *sessions) evict(limit int, matches func(*session) bool) {
	var oldest [sha256.Size]byte
	n := 0
	for key, o := range s.open {
		if !matches(o) {
			continue
		}
		if n++; n == 1 || o.used < s.open[oldest].used {
			oldest = key
		}
	}
	if n >= limit {
		delete(s.open, oldest)
	}
}

// use returns a session that has not expired, and marks it as used.
func (s *sessions) use(token string, now time.Duration) (session, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.open[sha256.Sum256([]byte(token))]
	if o == nil || now-o.used > limits.APISessionIdleMax || now-o.began > limits.APISessionAgeMax {
		return session{}, false
	}
	o.used = now
	return *o, true
}

func (s *sessions) remove(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, sha256.Sum256([]byte(token)))
}

// validSession returns nil if the session has ended, the user was deleted, or the password or the join
// secret has changed.
func (a *API) validSession(token string) *session {
	s, ok := a.sessions.use(token, a.deps.Now())
	switch {
	case !ok:
	case s.joinSecret != "":
		ok = a.isJoinSecret(s.joinSecret)
	default:
		ok = a.deps.Users.Is(s.user) && a.deps.Host.StampOf(s.user.Name, false) == s.stamp
	}
	if !ok {
		return nil
	}
	return &s
}

// claimSession adds the request's valid session to a claim, and returns its token or "".
func (a *API) claimSession(r *http.Request, claim *httpserver.Claim) string {
	for _, cookie := range r.CookiesNamed(a.cookieName(r)) {
		token := tokenOf(cookie.Value, r.Header.Get(SecretHeader))
		if s := a.validSession(token); s != nil {
			claim.Session, claim.Rescue = &s.user, s.joinSecret != ""
			return token
		}
	}
	return ""
}

// cookieName differs between nodes, because browsers share cookies among the ports of a host. The
// port alone would not do, because a proxy may replace the Host header.
func (a *API) cookieName(r *http.Request) string {
	sum := sha256.Sum256([]byte(a.cfg.ClusterID + " " + r.Host))
	return fmt.Sprintf("cairn_session_%x_%d", sum[:4], a.cfg.NodeID)
}

// setCookie sets the session cookie, or deletes it if the value is empty. The cookie has no Path, so
// browsers use the directory of the login request (RFC 6265, section 5.1.4). That is /api/v1 below
// any sub-path that a reverse proxy adds.
func (a *API) setCookie(c *call, value string) {
	h := c.request.Header
	secure := c.caller.Encrypted || strings.HasPrefix(h.Get("Origin"), "https://") || strings.EqualFold(h.Get("X-Forwarded-Proto"), "https")
	cookie := &http.Cookie{Name: a.cookieName(c.request), Value: value, HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: secure}
	if value == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(c.out.w, cookie)
}

// Session describes the caller.
type Session struct {
	User      string `json:"user,omitempty" doc:"Missing for an anonymous caller, and on the Unix socket."`
	Role      string `json:"role,omitempty" enum:"viewer,admin"`
	Method    string `json:"method" enum:"anonymous,password,certificate,cookie,socket" doc:"How the caller has authenticated."`
	Local     bool   `json:"local" doc:"Whether the caller counts as running on the node's machine."`
	Operator  bool   `json:"operator,omitempty" doc:"Whether an anonymous caller may use the routes for admins, because its account may open the Unix socket."`
	Node      int32  `json:"node" doc:"The ID of the node that serves the request."`
	Appliance bool   `json:"appliance,omitempty" doc:"Whether that node runs the cairn image."`
	Rescue    bool   `json:"rescue,omitempty" doc:"Whether the caller has logged in with the join secret."`
	Secret    string `json:"secret,omitempty" doc:"Only in the response to a login. The cookie is valid only with this value in the header X-Cairn-Session."`
}

// Login is the body of a login request.
type Login struct {
	User     string `json:"user" minLength:"1"`
	Password string `json:"password"`
}

func (a *API) addSessionRoutes(t *Table) {
	Handle(t, Route{
		ID: "getSession", Method: http.MethodGet, Path: "/session", Tag: "Session", Access: Users, Summary: "Describe the caller",
		Description: "Status 401 means that the caller must log in.",
	}, func(ctx context.Context, _ *struct{}) (Session, error) { return a.describeSession(callOf(ctx)), nil })
	Handle(t, Route{
		ID: "getLoginState", Method: http.MethodGet, Path: "/session/state", Tag: "Session", Access: Public, Summary: "Tell whether the caller must log in",
		Description: "This is GET /session without an error status, which a browser would log.",
	}, a.loginState)
	Handle(t, Route{
		ID: "logIn", Method: http.MethodPost, Path: "/session", Tag: "Session", Access: Public, Summary: "Log in, and get a session cookie and its secret",
	}, a.logIn)
	Handle(t, Route{
		ID: "logOut", Method: http.MethodDelete, Path: "/session", Tag: "Session", Access: Public, Summary: "End the cookie's session",
	}, func(ctx context.Context, _ *struct{}) (None, error) {
		c := callOf(ctx)
		a.sessions.remove(c.token)
		a.setCookie(c, "")
		return None{}, nil
	})
}

// LoginState has either a session or an error.
type LoginState struct {
	LoginRequired bool     `json:"login_required"`
	Session       *Session `json:"session,omitempty"`
	Error         *Problem `json:"error,omitempty" doc:"The error of GET /session. Status 403 means that this connection accepts no login."`
	Appliance     bool     `json:"appliance,omitempty" doc:"Whether the user rescue can log in with the join secret."`
	Waiting       string   `json:"waiting,omitempty" doc:"Why a machine with the cairn image has no cluster yet. It then serves only /session and /appliance."`
}

func (a *API) loginState(ctx context.Context, _ *struct{}) (LoginState, error) {
	c, waiting := callOf(ctx), ""
	if a.cfg.Waiting != nil {
		waiting = a.cfg.Waiting().Error()
	}
	if err := a.identify(c, Users, httpserver.Claim{}); err != nil {
		p := ProblemOf(err)
		if p.Status != http.StatusUnauthorized && p.Status != http.StatusForbidden {
			return LoginState{}, err
		}
		return LoginState{LoginRequired: true, Error: p, Waiting: waiting, Appliance: a.cfg.Appliance}, nil
	}
	return LoginState{Session: new(a.describeSession(c)), Waiting: waiting}, nil
}

func (a *API) logIn(ctx context.Context, in *struct{ Body Login }) (Session, error) {
	c := callOf(ctx)
	previous := c.token
	// Take the stamp first, so that a concurrent password change ends the new session.
	login := session{stamp: a.deps.Host.StampOf(in.Body.User, false)}
	claim := httpserver.Claim{Name: in.Body.User, Password: in.Body.Password}
	if claim.Name == rescue.User && a.isJoinSecret(claim.Password) {
		login.joinSecret, claim.Session, claim.Rescue = claim.Password, new(auth.External(rescue.User)), true
	}
	if err := a.identify(c, Users, claim); err != nil {
		return Session{}, err
	}
	if c.caller.User == nil {
		return Session{}, Errorf(http.StatusConflict, "no_login_needed", "this connection needs no login: the cluster has no users, or the request uses the Unix socket")
	}
	a.sessions.remove(previous)
	login.user = *c.caller.User
	cookie, secret := a.sessions.add(login, a.deps.Now())
	c.token = tokenOf(cookie, secret)
	a.setCookie(c, cookie)
	s := a.describeSession(c)
	s.Secret = secret
	return s, nil
}

func (a *API) describeSession(c *call) Session {
	p := &c.caller
	s := Session{User: p.Name(), Role: string(p.Role), Method: "password", Local: p.Local(), Node: a.cfg.NodeID, Appliance: a.cfg.Appliance, Rescue: c.rescue}
	switch {
	case p.Owner:
		s.Method = "socket"
	case p.User == nil:
		s.Method = "anonymous"
		s.Operator = c.isOperator()
	case p.Certified:
		s.Method = "certificate"
	case c.token != "":
		s.Method = "cookie"
	}
	return s
}

package kafkaserver

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/auth"
	"cairn/engine/kafka/wire"
	"cairn/platform/timetest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"
)

const password = "correct horse"

// withLogin is a server whose clients log in, and that has the user anna.
func withLogin(t *testing.T, change func(*Config), options ...rigOption) *rig {
	t.Helper()
	users := auth.New(new(auth.Memory))
	if err := users.Create(t.Context(), "anna", password, auth.NoRole, false); err != nil {
		t.Fatal(err)
	}
	return newRig(t, append(options, func(c *rigConfig) {
		c.deps.Users = users
		c.config.Listeners = []ListenerConfig{{Name: "SASL_PLAINTEXT", Address: "127.0.0.1:0", Login: auth.Mechanisms}}
		if change != nil {
			change(&c.config)
		}
	})...)
}

func mechanisms(user, password string) map[string]sasl.Mechanism {
	return map[string]sasl.Mechanism{
		auth.Plain:       plain.Auth{User: user, Pass: password}.AsMechanism(),
		auth.ScramSHA256: scram.Auth{User: user, Pass: password}.AsSha256Mechanism(),
		auth.ScramSHA512: scram.Auth{User: user, Pass: password}.AsSha512Mechanism(),
	}
}

// requestAs has a real client that logs in ask for the topics.
func requestAs(t *testing.T, address string, m sasl.Mechanism) error {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(m), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	return err
}

// A real client logs in by each mechanism. Whoever does not is told the same for every reason, and
// the log says why without a secret.
func TestRealClientLogsIn(t *testing.T) {
	var log lines
	r := withLogin(t, nil, withLog(&log))
	for name, m := range mechanisms("anna", password) {
		if err := requestAs(t, r.address, m); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	var reported []string
	for _, who := range [][2]string{{"anna", "wrong horse"}, {"bert", password}} {
		for name, m := range mechanisms(who[0], who[1]) {
			err := requestAs(t, r.address, m)
			if !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Errorf("%s as %s: %v", name, who, err)
				continue
			}
			if name == auth.Plain {
				reported = append(reported, err.Error())
			}
		}
	}
	if len(reported) != 2 || reported[0] != reported[1] {
		t.Errorf("told %q", reported)
	}
	if in, out := r.loggedIn.Get(), r.notLoggedIn.Get(); in < 3 || out < 6 {
		t.Errorf("counted %d logins, and %d refused", in, out)
	}
	if text := log.String(); !strings.Contains(text, "authentication failed: ") || strings.Contains(text, "horse") || strings.Contains(text, "bert") {
		t.Errorf("the log says %s", text)
	}
}

// speaker is a connection on which a test says what no client would.
type speaker struct {
	net.Conn
	t *testing.T
}

func speak(t *testing.T, r *rig) speaker {
	t.Helper()
	c, err := timetest.Dial("tcp", r.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	return speaker{c, t}
}

// logRejected sends a request and reads the response, if there is one before the connection ends.
func (s speaker) logRejected(req kmsg.Request, resp kmsg.Response) error {
	s.t.Helper()
	if _, err := s.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)); err != nil {
		return err
	}
	b, err := s.frame()
	if err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	b = b[4:]
	if resp.IsFlexible() && resp.Key() != wire.KeyApiVersions {
		b = b[1:]
	}
	return resp.ReadFrom(b)
}

func (s speaker) frame() ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(s, length[:]); err != nil {
		return nil, err
	}
	b := make([]byte, binary.BigEndian.Uint32(length[:]))
	_, err := io.ReadFull(s, b)
	return b, err
}

func (s speaker) handshake(version int16, mechanism string) (int16, error) {
	req, resp := kmsg.NewPtrSASLHandshakeRequest(), kmsg.NewPtrSASLHandshakeResponse()
	req.Version, req.Mechanism = version, mechanism
	err := s.logRejected(req, resp)
	return resp.ErrorCode, err
}

// begin begins a login, as soon as it may.
func (s speaker) begin() {
	s.t.Helper()
	for {
		code, err := s.handshake(1, auth.Plain)
		if err != nil {
			s.t.Fatal(err)
		}
		if code == 0 {
			return
		}
		<-time.After(10 * time.Millisecond)
	}
}

func (s speaker) authenticate(message string) (*kmsg.SASLAuthenticateResponse, error) {
	req, resp := kmsg.NewPtrSASLAuthenticateRequest(), kmsg.NewPtrSASLAuthenticateResponse()
	req.Version, req.SASLAuthBytes = 2, []byte(message)
	return resp, s.logRejected(req, resp)
}

func (s speaker) login() *kmsg.SASLAuthenticateResponse {
	s.t.Helper()
	if code, err := s.handshake(1, auth.Plain); code != 0 || err != nil {
		s.t.Fatal(code, err)
	}
	resp, err := s.authenticate("\x00anna\x00" + password)
	if err != nil || resp.ErrorCode != 0 {
		s.t.Fatalf("%+v %v", resp, err)
	}
	return resp
}

// Before the login nothing is answered but what leads to it, whatever is served.
func TestNothingBeforeTheLogin(t *testing.T) {
	r := withLogin(t, nil)
	for i := range r.table {
		a := &r.table[i]
		s, req := speak(t, r), a.new()
		req.SetVersion(a.max)
		err := s.logRejected(req, kmsg.ResponseForKey(a.key))
		open := a.key == wire.KeyApiVersions || a.key == keySASLHandshake || a.key == keySASLAuthenticate
		if ended := errors.Is(err, io.EOF) || err != nil && strings.Contains(err.Error(), "reset"); ended == open {
			t.Errorf("%s before the login: %v", a.name, err)
		}
	}
	s := speak(t, r)
	if code, err := s.handshake(1, auth.ScramSHA256); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	if err := s.logRejected(kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()); err == nil {
		t.Error("Metadata is answered amid a login")
	}
	s = speak(t, r)
	if code, err := s.handshake(1, "GSSAPI"); code != kerr.UnsupportedSaslMechanism.Code || err != nil {
		t.Errorf("GSSAPI: %d %v", code, err)
	}
	if err := s.logRejected(kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()); err == nil {
		t.Error("Metadata is answered after a mechanism that is not served")
	}
}

// Clients from before SaslAuthenticate send their messages as they are.
func TestLoginWithoutRequests(t *testing.T) {
	r := withLogin(t, nil)
	for secret, ok := range map[string]bool{password: true, "wrong horse": false} {
		s := speak(t, r)
		if code, err := s.handshake(0, auth.Plain); code != 0 || err != nil {
			t.Fatal(code, err)
		}
		message := "\x00anna\x00" + secret
		_, _ = s.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
		if b, err := s.frame(); (err == nil) != ok || len(b) != 0 {
			t.Errorf("%s: %q %v", secret, b, err)
		}
		if err := s.logRejected(kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()); (err == nil) != ok {
			t.Errorf("%s: Metadata after it: %v", secret, err)
		}
	}
}

// A client must log in again in time, as the same user, and is told so.
//
// Settings: connections.max.reauth.ms.
func TestClientsLogInAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := withLogin(t, func(c *Config) { c.LoginAgain = 1500 * time.Millisecond })
		s := speak(t, r)
		if resp := s.login(); resp.SessionLifetimeMillis != 1500 {
			t.Errorf("told %d ms", resp.SessionLifetimeMillis)
		}
		if code, err := s.handshake(1, auth.Plain); code != kerr.IllegalSaslState.Code || err != nil {
			t.Errorf("again at once: %d %v", code, err)
		}
		metadata := func() error { return s.logRejected(kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()) }
		if err := metadata(); err != nil {
			t.Fatal(err)
		}
		s.begin()
		if resp, err := s.authenticate("\x00anna\x00" + password); err != nil || resp.ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		for until := time.Now().Add(5 * time.Second); metadata() == nil; <-time.After(10 * time.Millisecond) {
			if time.Now().After(until) {
				t.Fatal("the login never ends")
			}
		}
		s = speak(t, r)
		s.login()
		s.begin()
		if err := metadata(); err == nil {
			t.Error("Metadata is answered while the client logs in again")
		}
		if err := r.deps.Users.Create(t.Context(), "bert", password, auth.NoRole, false); err != nil {
			t.Fatal(err)
		}
		s = speak(t, r)
		s.login()
		s.begin()
		if resp, err := s.authenticate("\x00bert\x00" + password); err != nil || resp.ErrorCode != kerr.SaslAuthenticationFailed.Code {
			t.Errorf("as another user: %+v %v", resp, err)
		}
	})
}

// The connections of a deleted user end, and no others.
func TestDeletedUsersConnectionsEnd(t *testing.T) {
	r := withLogin(t, nil)
	users := r.deps.Users
	if err := users.Create(t.Context(), "bert", password, auth.NoRole, false); err != nil {
		t.Fatal(err)
	}
	anna, bert := speak(t, r), speak(t, r)
	anna.login()
	if code, err := bert.handshake(1, auth.Plain); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	if resp, err := bert.authenticate("\x00bert\x00" + password); err != nil || resp.ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	if err := users.Delete(t.Context(), "bert"); err != nil {
		t.Fatal(err)
	}
	users.Changed()
	if _, err := bert.frame(); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("after its user was deleted: %v", err)
	}
	if err := anna.logRejected(kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()); err != nil {
		t.Errorf("another user: %v", err)
	}
}

// A user who is deleted amid the login does not get in: nobody would end the connection.
func TestDeletedAmidTheLogin(t *testing.T) {
	r := withLogin(t, nil)
	client, err := xdg.SHA256.NewClient("anna", password, "")
	if err != nil {
		t.Fatal(err)
	}
	s, c := speak(t, r), client.NewConversation()
	if code, err := s.handshake(1, auth.ScramSHA256); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	first, _ := c.Step("")
	resp, err := s.authenticate(first)
	if err != nil || resp.ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	final, err := c.Step(string(resp.SASLAuthBytes))
	if err = errors.Join(err, r.deps.Users.Delete(t.Context(), "anna")); err != nil {
		t.Fatal(err)
	}
	if resp, err := s.authenticate(final); err != nil || resp.ErrorCode != kerr.SaslAuthenticationFailed.Code {
		t.Errorf("%+v %v", resp, err)
	}
}

// Whoever fails waits.
//
// Settings: connection.failed.authentication.delay.ms.
func TestFailedLoginsAreSlow(t *testing.T) {
	const delay = 300 * time.Millisecond
	r := withLogin(t, func(c *Config) { c.LoginFailedDelay = delay })
	s := speak(t, r)
	if code, err := s.handshake(1, auth.Plain); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	begun := time.Now()
	if resp, err := s.authenticate("\x00anna\x00wrong horse"); err != nil || resp.ErrorCode != kerr.SaslAuthenticationFailed.Code || time.Since(begun) < delay {
		t.Errorf("%+v %v after %v", resp, err, time.Since(begun))
	}
	if _, err := s.frame(); err == nil {
		t.Error("the connection goes on")
	}
}

// Where no login is asked for, both requests say so and do no harm.
func TestLoginWhereNoneIsAskedFor(t *testing.T) {
	s := speak(t, newRig(t))
	if code, err := s.handshake(1, auth.Plain); code != kerr.IllegalSaslState.Code || err != nil {
		t.Errorf("%d %v", code, err)
	}
	if resp, err := s.authenticate("x"); err != nil || resp.ErrorCode != kerr.IllegalSaslState.Code {
		t.Errorf("%+v %v", resp, err)
	}
	if err := s.logRejected(kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()); err != nil {
		t.Error(err)
	}
}

package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/budget"
)

// crowd is many strangers at one address. They are a process of their own.
type crowd struct {
	Kind, Address string
	Keys          string // folder with certificates, for those who show them
	User          string // of clients that log in
	Lasts         time.Duration
}

// The kinds of crowds.
const (
	halfOpen     = "half-open"
	passwords    = "passwords"
	certificates = "certificates"
)

const (
	halfOpenCount = 5000
	perAddress    = 50
	attempts      = 100 // a second
	attemptMax    = 10 * time.Second
)

// beside gives the crowd as a disturbance.
func (c crowd) beside(name string) disturbance {
	return disturbance{name, func(ctx context.Context) error {
		end, _ := ctx.Deadline()
		c.Lasts = time.Until(end)
		_, err := c.run(ctx, "nice", "-n", "19")
		return err
	}}
}

// run has the crowd come, by a command that runs it, and returns the figure that it prints, if it does.
func (c crowd) run(ctx context.Context, prefix ...string) (float64, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	args := append(prefix, self, "-crowd", c.Kind, "-at", c.Address, "-keys", c.Keys, "-user", c.User, "-lasts", c.Lasts.String())
	cmd := exec.Command(args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // it ends by itself, and what it says then counts
	out, err := cmd.CombinedOutput()
	if err != nil {
		return 0, errors.Join(ctx.Err(), fmt.Errorf("%w: %s", err, out))
	}
	figure, _ := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
	return figure, nil
}

// come is what the process of a crowd does. It returns an error if one of them gets in, or if there
// were fewer than there should have been.
func (c crowd) come(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.Lasts)
	defer cancel()
	switch c.Kind {
	case halfOpen:
		return c.halfOpen(ctx)
	case passwords:
		return c.each(ctx, func(i int) error { return guess(c.Address, guessers[i%len(guessers)], "anna", wrongPassword) })
	case certificates:
		all, err := showers(c.Keys)
		if err != nil {
			return err
		}
		return c.each(ctx, func(i int) error { return all[i%len(all)].refused(c.Address) })
	}
	return c.take(ctx)
}

// each has so many strangers a second come. Those that are late, because the machine is busy, come
// together.
func (c crowd) each(ctx context.Context, one func(i int) error) error {
	var all sync.WaitGroup
	var failed atomic.Pointer[error]
	t := time.NewTicker(time.Second / attempts)
	defer t.Stop()
	n := 0
	for began := time.Now(); ctx.Err() == nil; {
		select {
		case <-t.C:
		case <-ctx.Done():
		}
		for ; n < int(time.Since(began).Seconds()*attempts); n++ {
			i := n
			all.Go(func() {
				if err := one(i); err != nil {
					failed.Store(&err)
				}
			})
		}
	}
	all.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	if least := int(c.Lasts.Seconds() * attempts * 0.8); n < least {
		return fmt.Errorf("%d attempts in %v, want %d", n, c.Lasts, least)
	}
	return nil
}

// halfOpen opens connections from many addresses of loopback, each with the beginning of a
// handshake, and keeps them.
func (c crowd) halfOpen(ctx context.Context) error {
	dialing, cancel := context.WithTimeout(context.WithoutCancel(ctx), budget.Limit(c.Lasts))
	defer cancel()
	for i := range halfOpenCount {
		from := net.IPv4(127, 1, byte(i/perAddress/250), byte(i/perAddress%250+1))
		nc, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}).DialContext(dialing, "tcp", c.Address)
		if err != nil {
			return fmt.Errorf("connection %d: %w", i+1, err)
		}
		defer func() { _ = nc.Close() }()
		_, _ = nc.Write([]byte{0x16, 3, 1, 2, 0, 1}) // the server may have ended it
	}
	<-ctx.Done()
	return nil
}

// refused connects, and returns an error if the server takes it in, or does not say no at once.
func (s shower) refused(address string) error {
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: attemptMax}, "tcp", address, s.tls)
	if err == nil { // with TLS 1.3 the client learns of it after its end of the handshake
		defer func() { _ = c.Close() }()
		_ = c.SetDeadline(time.Now().Add(attemptMax))
		_, err = request(c, kmsg.NewPtrApiVersionsRequest())
	}
	return whether(s.name, err)
}

func whether(name string, refusal error) error {
	switch {
	case refusal == nil:
		return errors.New(name + " was let in")
	case errors.Is(refusal, os.ErrDeadlineExceeded):
		return fmt.Errorf("%s: %w", name, refusal)
	}
	return nil
}

// wrongPassword is nobody's, and easy to find where it must not be.
const wrongPassword = "wrong-horse-battery"

// guessers are where wrong passwords come from: somewhere else, and where the user is whose password
// they guess.
var guessers = []net.IP{net.IPv4(127, 2, 0, 1), net.IPv4(127, 0, 0, 1)}

// guess logs in with a wrong password by PLAIN, and returns an error if that is not refused.
func guess(address string, from net.IP, user, password string) error {
	//nolint:gosec // the server's certificate is of no interest to whoever guesses
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: attemptMax, LocalAddr: &net.TCPAddr{IP: from}}, "tcp", address, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(attemptMax))
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, "PLAIN"
	if _, err := request(c, hello); err != nil {
		return err
	}
	login := kmsg.NewPtrSASLAuthenticateRequest()
	login.Version, login.SASLAuthBytes = 1, []byte("\x00"+user+"\x00"+password)
	response, err := request(c, login)
	if err != nil {
		return err
	}
	if code := binary.BigEndian.Uint16(response); code != saslFailed {
		return fmt.Errorf("a wrong password is answered with %d", code)
	}
	return nil
}

const saslFailed = 58

// request sends a request and returns the answer after its header, which has no tags.
func request(c net.Conn, q kmsg.Request) ([]byte, error) {
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("stranger")).AppendRequest(nil, q, 1)); err != nil {
		return nil, err
	}
	var head [8]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n < 6 || n > 1<<20 {
		return nil, fmt.Errorf("an answer of %d bytes", n)
	}
	b := make([]byte, n-4)
	_, err := io.ReadFull(c, b)
	return b, err
}

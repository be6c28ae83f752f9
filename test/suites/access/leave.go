package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth"
	"cairn/engine/ensemble/jute"
	"cairn/test/budget"
)

// leaver is a user who is deleted while everywhere.
const leaver = "leaver"

const leavePause = 10 * time.Millisecond

// presence is a user on an open connection, which ask uses.
type presence struct {
	where   string
	request func(ctx context.Context) error
	end     func()
}

// leaves deletes a user who is connected to every node in every way, and returns how long the last of
// those connections is served.
func (a *accounts) leaves(ctx context.Context) (last time.Duration, err error) {
	c := a.nodes
	if err := c[0].request(ctx, "/api/v1/users", map[string]any{"name": leaver, "password": rightPassword, "role": "admin", "zookeeper": true}, nil); err != nil {
		return 0, err
	}
	own, err := c[0].certificate(ctx, leaver)
	if err != nil {
		return 0, err
	}
	token, err := a.newToken(ctx, leaver)
	if err != nil {
		return 0, err
	}
	var all []presence
	defer func() {
		for _, p := range all {
			p.end()
		}
	}()
	for i, n := range c {
		at := func(what string) string { return fmt.Sprintf("%s at node %d", what, i+1) }
		password, err1 := a.client(n, byPassword(leaver))
		program, err2 := a.client(n, token)
		certain, err3 := kgo.NewClient(kgo.SeedBrokers(n.certain), kgo.RequestRetries(0),
			kgo.DialTLSConfig(&tls.Config{RootCAs: a.trust.RootCAs, Certificates: []tls.Certificate{own}}))
		tree, err4 := n.inTree(leaver)
		if err := errors.Join(err1, err2, err3, err4); err != nil {
			return 0, err
		}
		all = append(all, ofKafka(at("Kafka, by a password"), password), ofKafka(at("Kafka, by a token"), program), ofKafka(at("Kafka, by a certificate"), certain),
			presence{at("ZooKeeper"), tree.ping, func() { _ = tree.Close() }}, n.overHTTP(at("HTTP"), leaver))
	}
	for _, p := range all {
		if err := p.request(ctx); err != nil {
			return 0, fmt.Errorf("%s: %w", p.where, err)
		}
	}
	began, served := time.Now(), make([]time.Duration, len(all))
	late, cancel := context.WithTimeout(ctx, budget.Limit(budget.UserDeletion)+4*time.Second)
	defer cancel()
	var requesting sync.WaitGroup
	for i, p := range all {
		requesting.Go(func() {
			for p.request(late) == nil && late.Err() == nil {
				time.Sleep(leavePause)
			}
			served[i] = time.Since(began)
		})
	}
	_, err = c[0].call(ctx, http.MethodDelete, "/api/v1/users/"+leaver, nil)
	requesting.Wait()
	for i, p := range all {
		if last = max(last, served[i]); served[i] > budget.Limit(budget.UserDeletion) {
			err = errors.Join(err, fmt.Errorf("%s: after %v", p.where, served[i]))
		}
	}
	return last, err
}

func ofKafka(where string, cl *kgo.Client) presence {
	return presence{where, func(ctx context.Context) error {
		_, err := cl.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
		return err
	}, cl.Close}
}

// overHTTP asks on one connection, which stays open.
func (n *node) overHTTP(where, user string) presence {
	client := http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
	return presence{where, func(ctx context.Context) error {
		q, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/metrics", nil)
		if err != nil {
			return err
		}
		q.SetBasicAuth(user, rightPassword)
		r, err := client.Do(q)
		if err != nil {
			return err
		}
		defer func() { _ = r.Body.Close() }()
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return err
		}
		if r.StatusCode != http.StatusOK {
			return errors.New(r.Status)
		}
		return nil
	}, client.CloseIdleConnections}
}

// session is one of ZooKeeper's whose client has logged in: no Go client can.
type session struct{ net.Conn }

func (n *node) inTree(user string) (*session, error) {
	c, err := net.Dial("tcp", n.ZooKeeper)
	if err != nil {
		return nil, err
	}
	s := &session{c}
	_ = c.SetDeadline(time.Now().Add(attemptMax))
	hello := jute.ConnectRequest{TimeoutMs: 10_000, Passwd: make([]byte, 16), HasReadOnly: true}
	if _, err = s.exchange(hello.Append(nil)); err != nil {
		return s, err
	}
	login := func(token []byte) ([]byte, error) {
		h := jute.RequestHeader{Xid: 1, Op: jute.OpSASL}
		b, err := s.exchange(jute.AppendBuffer(h.Append(nil), token))
		if err != nil {
			return nil, err
		}
		var r jute.Reader
		r.Reset(b)
		var reply jute.ReplyHeader
		reply.Read(&r)
		return r.Buffer(), errors.Join(r.Err(), whetherOK(reply.Err))
	}
	challenge, err := login([]byte{})
	if err != nil {
		return s, err
	}
	response, token, err := auth.RespondDigestMD5(challenge, user, rightPassword)
	if err != nil {
		return s, err
	}
	if last, err := login(token); err != nil || !response.Check(last) {
		return s, errors.Join(errors.New("ZooKeeper does not know the password"), err)
	}
	return s, c.SetDeadline(time.Time{})
}

func whetherOK(code jute.Code) error {
	if code != 0 {
		return fmt.Errorf("ZooKeeper refuses: %w", code)
	}
	return nil
}

func (s *session) exchange(frame []byte) ([]byte, error) {
	if _, err := s.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)); err != nil {
		return nil, err
	}
	var head [4]byte
	if _, err := io.ReadFull(s, head[:]); err != nil {
		return nil, err
	}
	b := make([]byte, min(binary.BigEndian.Uint32(head[:]), 1<<20))
	_, err := io.ReadFull(s, b)
	return b, err
}

func (s *session) ping(context.Context) error {
	_ = s.SetDeadline(time.Now().Add(attemptMax))
	h := jute.RequestHeader{Xid: jute.XidPing, Op: jute.OpPing}
	_, err := s.exchange(h.Append(nil))
	return err
}

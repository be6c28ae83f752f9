package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"cairn/platform/timetest"
)

// moveAll changes the port of every server, and the first one's for clients, in one change of the
// configuration.
func (s *servers) moveAll(c *zk.Conn, addresses map[uint64]string, clients string) {
	s.t.Helper()
	var lines []string
	for id, address := range addresses {
		line := serverLine(s.t, id, address)
		if id == 1 {
			line.ClientAddress = clients
		}
		lines = append(lines, fmt.Sprintf("server.%d=%s", id, line.Text()))
	}
	s.change(func() error { _, err := c.Reconfig(lines, -1); return err })
}

func (s *servers) listensAt(address string) bool {
	c, err := timetest.Dial("tcp", address)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

func (s *servers) until(what string, f func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(timeout); !f(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("it does not come to pass: %s", what)
		}
	}
}

// A reconfig changes all ports at once, also so that two servers change places. The servers move
// there, and find each other after a start with their old files.
func TestReconfigMovesPorts(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newServers(t, 3)
		s.reconfigurable()
		for id := uint64(1); id <= 3; id++ {
			s.open(id)
		}
		for id := uint64(1); id <= 3; id++ {
			s.ready(id)
		}
		c := s.client()
		s.write(c, "/before")
		old := map[uint64]string{}
		for id, cfg := range s.configs {
			old[id] = cfg.Ensemble.Listen
		}
		clientsBefore, clients := s.configs[1].ZooKeeper.Listen, s.reserve()
		next := map[uint64]string{1: old[2], 2: old[1], 3: s.reserve()}
		s.moveAll(c, next, clients)
		s.until("the first server's clients are served at the new port alone", func() bool { return s.listensAt(clients) && !s.listensAt(clientsBefore) })
		s.until("the third has left its old port", func() bool { return s.listensAt(next[3]) && !s.listensAt(old[3]) })
		s.write(c, "/moved")
		for id := uint64(1); id <= 3; id++ {
			s.shows(id, "/moved")
		}
		text, _, err := c.Get("/zookeeper/config")
		if err != nil || !strings.Contains(string(text), ";"+clients) {
			t.Fatalf("the configuration is %q, %v", text, err)
		}
		c.Close()
		for id := uint64(1); id <= 3; id++ {
			s.stop(id)
		}
		for id := uint64(1); id <= 3; id++ {
			s.open(id)
		}
		for id := uint64(1); id <= 3; id++ {
			s.ready(id)
		}
		again := s.client()
		s.write(again, "/after")
		for id := uint64(1); id <= 3; id++ {
			s.shows(id, "/after")
		}
		if !s.listensAt(clients) || s.listensAt(clientsBefore) {
			t.Error("after a start the first server's clients are served at the old port")
		}
	})
}

package quorum

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"cairn/engine/ensemble/jute"
)

// Config is the content of /zookeeper/config: the ensemble's servers in order of id.
type Config struct {
	Servers []Server
	// Version is the zxid of the change that created this configuration. It is 0 for the initial
	// configuration, and -1 for one that is not stored in a tree.
	Version int64
}

// ServersMax is the maximum number of servers in an ensemble. ZooKeeper's range of server ids
// implies the same limit.
const ServersMax = 254

// ServerIDMax is the highest server id. A server id must fit in the low 32 bits of a raft id.
const ServerIDMax = 1<<31 - 1

// ParseConfig parses text in the format of /zookeeper/config. It skips blank lines and comments,
// and rejects keys other than server.N and version. cairn does not support ZooKeeper's weights and
// groups.
func ParseConfig(text string) (Config, error) {
	c := Config{Version: -1}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok {
			return c, fmt.Errorf("line %q is not of the form key=value", line)
		}
		if strings.TrimSpace(key) == "version" {
			v, err := strconv.ParseInt(strings.TrimSpace(value), 16, 64)
			if err != nil {
				return c, fmt.Errorf("version %q is not a hexadecimal number", value)
			}
			c.Version = v
			continue
		}
		s, err := parseLine(key, value)
		if err != nil {
			return c, err
		}
		if err := c.add(s); err != nil {
			return c, err
		}
	}
	return c, nil
}

// parseLine parses a server line that was split at its first '='.
func parseLine(key, value string) (Server, error) {
	number, ok := strings.CutPrefix(strings.TrimSpace(key), "server.")
	if !ok {
		return Server{}, fmt.Errorf("key %q is not of the form server.N", key)
	}
	id, err := strconv.ParseInt(number, 10, 64)
	if err != nil || id < 0 || id > ServerIDMax {
		return Server{}, fmt.Errorf("server.%s: the server id must be a number from 0 to %d", number, ServerIDMax)
	}
	s, err := ParseServer(id, strings.TrimSpace(value), true)
	if err != nil {
		return Server{}, fmt.Errorf("server.%s: %w", number, err)
	}
	return s, nil
}

func (c *Config) add(s Server) error {
	if len(c.Servers) >= ServersMax {
		return fmt.Errorf("a cluster can have at most %d nodes", ServersMax)
	}
	for i := range c.Servers {
		o := &c.Servers[i]
		if o.ID == s.ID {
			return fmt.Errorf("server.%d is listed twice", s.ID)
		}
		if o.Host == s.Host && (o.PeerPort == s.PeerPort || o.ElectionPort == s.ElectionPort || o.PeerPort == s.ElectionPort || o.ElectionPort == s.PeerPort) {
			return fmt.Errorf("server.%d and server.%d use the same port on %s", o.ID, s.ID, s.Host)
		}
	}
	c.Servers = append(c.Servers, s)
	sort.Slice(c.Servers, func(i, j int) bool { return c.Servers[i].ID < c.Servers[j].ID })
	return nil
}

// Lines returns the server lines without the version, as they are stored in a log entry.
func (c Config) Lines() string {
	var b strings.Builder
	for _, s := range c.Servers {
		fmt.Fprintf(&b, "server.%d=%s\n", s.ID, s.Text())
	}
	return b.String()
}

// Text returns the server lines and the version, as they are stored in /zookeeper/config.
func (c Config) Text() string { return fmt.Sprintf("%sversion=%x", c.Lines(), c.Version) }

// Server returns the server with the given id.
func (c Config) Server(id int64) (Server, bool) {
	for _, s := range c.Servers {
		if s.ID == id {
			return s, true
		}
	}
	return Server{}, false
}

// Differs describes the first difference between the local configuration c and the ensemble's
// configuration o. It returns "" if they have the same servers, addresses and roles. Client
// addresses are ignored.
func (c Config) Differs(o Config) string {
	for _, s := range c.Servers {
		t, ok := o.Server(s.ID)
		s.ClientAddress, t.ClientAddress = "", ""
		switch {
		case !ok:
			return fmt.Sprintf("server.%d is not in the cluster's configuration", s.ID)
		case s.Text() != t.Text():
			return fmt.Sprintf("server.%d is %s in the cluster's configuration, but %s locally", s.ID, t.Text(), s.Text())
		}
	}
	for _, t := range o.Servers {
		if _, ok := c.Server(t.ID); !ok {
			return fmt.Sprintf("server.%d is missing from the local configuration", t.ID)
		}
	}
	return ""
}

// Participants returns the number of voters.
func (c Config) Participants() (n int) {
	for _, s := range c.Servers {
		if !s.Observer {
			n++
		}
	}
	return n
}

// Change returns the configuration that a reconfig request asks for, or else ZooKeeper's error code
// and the reason (see the reconfig case in ZooKeeper's PrepRequestProcessor). If the id of a
// leaving server is not a number, the code is MarshallingError, as observed with ZooKeeper 3.9.5.
// The caller must check that the new configuration has a quorum.
func (c Config) Change(q *jute.ReconfigRequest) (Config, jute.Code, error) {
	if q.CurConfigID != -1 && q.CurConfigID != c.Version {
		return c, jute.BadVersion, fmt.Errorf("the configuration has version %x, but the request expects version %x", c.Version, q.CurConfigID)
	}
	var next Config
	var err error
	if q.NewMembers != "" {
		next, err = ParseConfig(strings.ReplaceAll(q.NewMembers, ",", "\n"))
	} else {
		next, err = c.incremental(q.Joining, q.Leaving)
	}
	if err == nil && next.Participants() < 1 {
		err = fmt.Errorf("the new configuration has no voters")
	}
	switch {
	case errors.Is(err, strconv.ErrSyntax) || errors.Is(err, strconv.ErrRange):
		return c, jute.MarshallingError, err
	case err != nil:
		return c, jute.BadArguments, err
	}
	return next, jute.OK, nil
}

// incremental removes the leaving servers and then adds the joining ones. A joining server replaces
// any existing line with the same id.
func (c Config) incremental(joining, leaving string) (Config, error) {
	next := Config{Servers: slices.Clone(c.Servers), Version: -1}
	drop := func(id int64) {
		next.Servers = slices.DeleteFunc(next.Servers, func(s Server) bool { return s.ID == id })
	}
	for _, text := range fields(leaving) {
		id, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return c, fmt.Errorf("%q in the list of leaving servers is not a server id: %w", text, err)
		}
		drop(id)
	}
	for _, text := range fields(joining) {
		key, value, ok := strings.Cut(text, "=")
		if !ok {
			return c, fmt.Errorf("%q in the list of joining servers is not of the form server.N=host:port:port:role;port", text)
		}
		s, err := parseLine(key, value)
		if err != nil {
			return c, err
		}
		drop(s.ID)
		if err := next.add(s); err != nil {
			return c, err
		}
	}
	return next, nil
}

// Admit returns the configuration with a server added as an observer, using the line that the
// server supplied.
func (c Config) Admit(id int64, line string) (Config, error) {
	s, err := ParseServer(id, line, true)
	if err != nil {
		return c, err
	}
	s.Observer = true
	next := Config{Servers: slices.DeleteFunc(slices.Clone(c.Servers), func(o Server) bool { return o.ID == id }), Version: -1}
	return next, next.add(s)
}

func fields(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == '\n' || r == ' ' || r == '\r' })
}

// Command rights gives two ZooKeeper servers the same random sequence of creates, changes of ACLs and
// accesses, by clients of different addresses, digests, certificates and SASL users, and compares
// every answer. rights.sh runs it against a real ZooKeeper and cairn.
package main

import (
	"crypto/sha1" // digest ids are made with it
	"crypto/tls"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"

	"cairn/engine/ensemble/jute"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "rights:", err)
		os.Exit(1)
	}
}

func run() error {
	keys := flag.String("keys", "", "folder of the certificates; alone: write them there")
	steps := flag.Int("steps", 10000, "how many requests")
	seed := flag.Uint64("seed", rand.Uint64(), "of the sequence")
	flag.Parse()
	if flag.NArg() == 0 {
		return writeKeys(*keys)
	}
	if flag.NArg() != 4 {
		return errors.New("usage: rights -keys FOLDER [-steps N] [-seed N] PORT SECUREPORT PORT SECUREPORT")
	}
	j := &judge{rand: rand.New(rand.NewPCG(*seed, 0)), codes: map[jute.Code]int{}}
	for i := range j.servers {
		j.servers[i] = server{flag.Arg(2 * i), flag.Arg(2*i + 1)}
	}
	var err error
	if j.certificates, err = readKeys(*keys); err != nil {
		return err
	}
	fmt.Printf("seed %d\n", *seed)
	if j.keeper, err = j.connect("127.0.0.1", "root", ""); err != nil {
		return err
	}
	for i := range *steps {
		if err := j.step(); err != nil {
			return fmt.Errorf("seed %d, step %d: %w", *seed, i, err)
		}
	}
	fmt.Printf("answers by their codes: %v\n", j.codes)
	if j.codes[jute.OK] < *steps/5 || j.codes[jute.NoAuth] < *steps/30 || j.codes[jute.InvalidACL] == 0 {
		return errors.New("the sequence says little: too few accesses are allowed, or refused")
	}
	return nil
}

type server struct{ port, securePort string }

type judge struct {
	rand         *rand.Rand
	servers      [2]server
	certificates map[string]tls.Certificate
	pairs        []*pair
	keeper       *pair // may do everything, so that the others are never locked out for good
	codes        map[jute.Code]int
}

// pair is one client with a connection to each server.
type pair struct {
	who   string
	conns [2]*conn
}

func pick[T any](j *judge, all []T) T { return all[j.rand.IntN(len(all))] }

// What the sequence is made of.
var (
	addresses = []string{"127.0.0.1", "127.0.0.2"}
	subjects  = []string{"", "", "alice", "bob", "root"}
	logins    = []string{"", "", "", "anna:secret 1", "boss:secret 2", "carl:secret 3", "dora:wrong"} // dora never succeeds: cairn limits a user's failed logins
	digests   = []string{"x:1", "y:2", "y:3", "super:test", "odd"}
	paths     = []string{"/r", "/r/a", "/r/b", "/r/c", "/r/a/x", "/r/a/y", "/r/b/x", "/r/none/x"}
)

func digest(userPassword string) string {
	sum := sha1.Sum([]byte(userPassword))
	user, _, _ := strings.Cut(userPassword, ":")
	return user + ":" + base64.StdEncoding.EncodeToString(sum[:])
}

// ids are those of ACLs, right and wrong ones.
var ids = []jute.ID{
	jute.AnyoneID(), jute.AnyoneID(), {Scheme: "world", ID: "nobody"}, {Scheme: "auth"}, {Scheme: "auth"}, {Scheme: "auth", ID: "x"},
	{Scheme: "digest", ID: digest("x:1")}, {Scheme: "digest", ID: digest("y:2")}, {Scheme: "digest", ID: digest("y:3")}, {Scheme: "digest", ID: "x"},
	{Scheme: "ip", ID: "127.0.0.1"}, {Scheme: "ip", ID: "127.0.0.0/30"}, {Scheme: "ip", ID: "127.0.0.2/32"}, {Scheme: "ip", ID: "10.0.0.0/8"}, {Scheme: "ip", ID: "nowhere"},
	{Scheme: "sasl", ID: "anna"}, {Scheme: "sasl", ID: "carl"}, {Scheme: "sasl", ID: "a/b"}, {Scheme: "sasl", ID: "a/b@C"}, {Scheme: "sasl", ID: "a/b/c@D"}, {Scheme: "sasl", ID: "a@b@c"},
	{Scheme: "x509", ID: "CN=alice,O=Works"}, {Scheme: "x509", ID: `CN=bob,O=Works\, Ltd.`}, {Scheme: "x509", ID: "alice"}, {Scheme: "x509", ID: "WHAT=alice"},
	{Scheme: "x509", ID: "CN=a,"}, {Scheme: "x509", ID: `CN="a, b" , 2.5.4.5=#0401ff + OU=x`}, {Scheme: "x509", ID: "CN=a<b"}, {Scheme: "x509", ID: "cn = a; o="},
	{Scheme: "super"}, {Scheme: "other", ID: "x"},
}

func (j *judge) acls() []jute.ACL {
	acls := make([]jute.ACL, j.rand.IntN(4))
	for i := range acls {
		acls[i] = jute.ACL{Perms: int32(j.rand.IntN(32)), ID: pick(j, ids)}
		if j.rand.IntN(2) == 0 {
			acls[i].Perms = jute.PermAll
		}
	}
	if j.rand.IntN(3) == 0 {
		acls = jute.OpenACL()
	}
	return acls
}

// connected is a client of the sequence, and at times a new one.
func (j *judge) connected() (*pair, error) {
	if j.rand.IntN(6) == 0 {
		return j.keeper, nil
	}
	if len(j.pairs) > 0 && (len(j.pairs) >= 8 || j.rand.IntN(8) > 0) {
		return pick(j, j.pairs), nil
	}
	p, err := j.connect(pick(j, addresses), pick(j, subjects), pick(j, logins))
	if err != nil || p == nil {
		return p, err
	}
	j.pairs = append(j.pairs, p)
	return p, nil
}

// connect makes a client; nil: neither server lets it log in.
func (j *judge) connect(from, subject, login string) (*pair, error) {
	p := &pair{who: fmt.Sprintf("%s cn=%q sasl=%q", from, subject, login)}
	var codes [2]jute.Code
	for i, s := range j.servers {
		c, err := dial(from, s, subject, j.certificates)
		if err == nil && login != "" {
			codes[i], err = c.login(login)
		}
		if err != nil {
			return nil, fmt.Errorf("server %d, %s: %w", i+1, p.who, err)
		}
		p.conns[i] = c
	}
	if codes[0] != codes[1] {
		return nil, fmt.Errorf("%s: the servers say %v and %v to the login", p.who, codes[0], codes[1])
	}
	if codes[0] != jute.OK {
		p.close()
		return nil, nil
	}
	return p, nil
}

func (p *pair) close() {
	for _, c := range p.conns {
		_ = c.Close()
	}
}

func (j *judge) drop(p *pair) {
	p.close()
	j.pairs = slices.DeleteFunc(j.pairs, func(other *pair) bool { return other == p })
}

func (j *judge) step() error {
	p, err := j.connected()
	if err != nil || p == nil {
		return err
	}
	if j.rand.IntN(40) == 0 && p != j.keeper {
		j.drop(p)
		return nil
	}
	op, body := j.request()
	var reported [2]string
	var code jute.Code
	for i, c := range p.conns {
		if reported[i], code, err = c.req(op, body); err != nil {
			reported[i] = "the end of the connection"
		}
	}
	if reported[0] != reported[1] {
		return fmt.Errorf("%s asks %v %q\nserver 1 says %s\nserver 2 says %s", p.who, op, body, reported[0], reported[1])
	}
	j.codes[code]++
	if err != nil || code == jute.AuthFailed {
		if j.drop(p); p == j.keeper {
			j.keeper, err = j.connect("127.0.0.1", "root", "")
			return err
		}
	}
	return nil
}

// request draws one.
func (j *judge) request() (jute.OpCode, []byte) {
	path := pick(j, paths)
	o := jute.Op{Path: path, Version: int32(j.rand.IntN(3) - 1), Data: []byte("data")}
	switch n := j.rand.IntN(22); {
	case n < 4:
		o.Type, o.ACL = pick(j, []jute.OpCode{jute.OpCreate, jute.OpCreate2}), j.acls()
	case n < 6:
		o.Type = jute.OpDelete
	case n < 8:
		o.Type = jute.OpSetData
	case n < 11:
		o.Type, o.ACL = jute.OpSetACL, j.acls()
		if o.Version > 0 {
			o.Version = -1
		}
	case n < 12:
		ops := []jute.Op{{Type: jute.OpCheck, Path: path, Version: -1}, {Type: jute.OpCreate, Path: pick(j, paths), ACL: j.acls()}, {Type: jute.OpDelete, Path: pick(j, paths), Version: -1}}
		return jute.OpMulti, jute.AppendMulti(nil, ops)
	case n < 13:
		q := jute.AuthPacket{Scheme: pick(j, []string{"digest", "digest", "digest", "ip", "sasl", "x509", "other"}), Auth: []byte(pick(j, digests))}
		return jute.OpAuth, q.Append(nil)
	case n < 14:
		return jute.OpWhoAmI, nil
	case n < 15:
		return jute.OpGetAllChildrenNumber, jute.AppendString(nil, path)
	case n < 18:
		return jute.OpGetACL, jute.AppendString(nil, path)
	default:
		q := jute.PathWatchRequest{Path: path}
		return pick(j, []jute.OpCode{jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2}), q.Append(nil)
	}
	return o.Type, o.AppendBody(nil)
}

var errShort = errors.New("the answer is cut off")

// hostPort is a port of loopback.
func hostPort(port string) string { return net.JoinHostPort("127.0.0.1", port) }

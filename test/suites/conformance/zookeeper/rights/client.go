package main

import (
	"crypto/md5" // DIGEST-MD5
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"cairn/engine/ensemble/jute"
)

// conn is a session with one server.
type conn struct {
	net.Conn
	xid int32
}

// timeout is how long an answer may take.
const timeout = 30 * time.Second

// dial opens a session from an address, over TLS where the client has a certificate.
func dial(from string, s server, subject string, certificates map[string]tls.Certificate) (*conn, error) {
	d := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: timeout}
	port := s.port
	if subject != "" {
		port = s.securePort
	}
	nc, err := d.Dial("tcp", hostPort(port))
	if err != nil {
		return nil, err
	}
	if subject != "" {
		//nolint:gosec // the server is ours
		nc = tls.Client(nc, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{certificates[subject]}})
	}
	c := &conn{Conn: nc}
	q := jute.ConnectRequest{TimeoutMs: 30000, Passwd: make([]byte, 16), HasReadOnly: true}
	b, err := c.exchange(q.Append(nil))
	if err == nil && len(b) < 16 {
		err = errShort
	}
	return c, err
}

func (c *conn) exchange(frame []byte) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	if _, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)); err != nil {
		return nil, err
	}
	var head [4]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return nil, err
	}
	b := make([]byte, binary.BigEndian.Uint32(head[:]))
	_, err := io.ReadFull(c, b)
	return b, err
}

func (c *conn) request(op jute.OpCode, body []byte) (jute.ReplyHeader, *jute.Reader, error) {
	c.xid++
	q := jute.RequestHeader{Xid: c.xid, Op: op}
	if op == jute.OpAuth {
		q.Xid = jute.XidAuth
	}
	var h jute.ReplyHeader
	b, err := c.exchange(append(q.Append(nil), body...))
	if err != nil {
		return h, nil, err
	}
	r := jute.NewReader(b)
	h.Read(r)
	if h.Xid != q.Xid {
		return h, nil, fmt.Errorf("asked %d, answered %d", q.Xid, h.Xid)
	}
	return h, r, r.Err()
}

// req gives the answer to a request as text, without times and transaction numbers.
func (c *conn) req(op jute.OpCode, body []byte) (string, jute.Code, error) {
	h, r, err := c.request(op, body)
	if err != nil {
		return "", h.Err, err
	}
	text := h.Err.String()
	if h.Err != jute.OK {
		return fmt.Sprintf("%s %x", text, r.Rest()), h.Err, nil
	}
	switch op {
	case jute.OpExists, jute.OpSetData, jute.OpSetACL:
		text += stat(r)
	case jute.OpCreate:
		text += r.String()
	case jute.OpCreate2:
		text += r.String() + stat(r)
	case jute.OpGetData:
		text += fmt.Sprintf("%q%s", r.Buffer(), stat(r))
	case jute.OpGetChildren, jute.OpGetChildren2:
		names := r.Strings()
		slices.Sort(names)
		text += fmt.Sprint(names)
		if op == jute.OpGetChildren2 {
			text += stat(r)
		}
	case jute.OpGetACL:
		text += sorted(r.ACLs()) + stat(r)
	case jute.OpMulti:
		text += fmt.Sprint(jute.ReadMultiResponse(r, 8))
	case jute.OpWhoAmI:
		var p jute.WhoAmIResponse
		p.Read(r)
		text += sorted(p.ClientInfo)
	default:
		text += fmt.Sprintf(" %x", r.Rest())
	}
	return text, h.Err, r.Err()
}

// sorted is a list as text: ZooKeeper keeps the ids of a connection in no order.
func sorted[T any](list []T) string {
	texts := make([]string, len(list))
	for i, one := range list {
		texts[i] = fmt.Sprint(one)
	}
	slices.Sort(texts)
	return fmt.Sprintf("%q", texts)
}

func stat(r *jute.Reader) string {
	var s jute.Stat
	s.Read(r)
	return fmt.Sprintf(" version=%d,%d,%d length=%d children=%d", s.Version, s.Cversion, s.Aversion, s.DataLength, s.NumChildren)
}

// login is SASL's DIGEST-MD5 (RFC 2831) with a name and a password.
func (c *conn) login(namePassword string) (jute.Code, error) {
	name, password, _ := strings.Cut(namePassword, ":")
	_, r, err := c.request(jute.OpSASL, jute.AppendBuffer(nil, []byte{}))
	if err != nil {
		return 0, err
	}
	request := string(r.Buffer())
	_, nonce, _ := strings.Cut(request, `nonce="`)
	nonce, _, _ = strings.Cut(nonce, `"`)
	hash := func(text string) string {
		sum := md5.Sum([]byte(text))
		return string(sum[:])
	}
	hexed := func(text string) string { return hex.EncodeToString([]byte(hash(text))) }
	const realm, uri = "zk-sasl-md5", "zookeeper/zk-sasl-md5"
	session := hash(name+":"+realm+":"+password) + ":" + nonce + ":mine"
	proof := hexed(hexed(session) + ":" + nonce + ":00000001:mine:auth:" + hexed("AUTHENTICATE:"+uri))
	response := fmt.Sprintf(`charset=utf-8,username="%s",realm="%s",nonce="%s",nc=00000001,cnonce="mine",digest-uri="%s",maxbuf=65536,response=%s,qop=auth`,
		name, realm, nonce, uri, proof)
	h, _, err := c.request(jute.OpSASL, jute.AppendBuffer(nil, []byte(response)))
	return h.Err, err
}

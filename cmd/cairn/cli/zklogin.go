package cli

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"cairn/engine/auth"
)

// saslConn performs SASL DIGEST-MD5 authentication for the ZooKeeper client library, which does not
// support SASL. It holds back the connect response, authenticates, and then passes the response on
// to the library.
type saslConn struct {
	net.Conn
	login     Login
	must      bool // fail if the server does not support SASL
	encrypted bool // the connection uses TLS, so the password itself may be sent
	begun     bool
	buffered  []byte // unread part of the connect response
	// The refused channel receives the reason why authentication failed. Without it, the client
	// library would reconnect and never report the failure.
	refused chan<- error
}

// Constants of the ZooKeeper protocol (ZooDefs.OpCode, ConnectResponse).
const (
	saslOp          = 102
	sessionBegins   = 4 // offset of the session timeout, after the protocol version
	saslFrameMax    = 64 << 10
	saslReplyHeader = 16 // xid, zxid, error
)

// Read implements io.Reader.
func (c *saslConn) Read(b []byte) (int, error) {
	if !c.begun {
		c.begun = true
		reply, err := readFrame(c.Conn)
		if err != nil {
			return 0, err
		}
		// Authenticate only if the server granted a session; a session timeout of 0 means that it
		// did not.
		if len(reply) >= sessionBegins+4 && binary.BigEndian.Uint32(reply[sessionBegins:]) != 0 {
			if err := c.logIn(); err != nil {
				select {
				case c.refused <- err:
				default: // the receiver is no longer waiting
				}
				return 0, err
			}
		}
		c.buffered = append(binary.BigEndian.AppendUint32(nil, uint32(len(reply))), reply...)
	}
	if len(c.buffered) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.buffered)
	c.buffered = c.buffered[n:]
	return n, nil
}

func (c *saslConn) logIn() error {
	challenge, err := c.exchange(nil)
	if err != nil {
		return err
	}
	if len(challenge) == 0 {
		if c.must {
			return errors.New("the server does not support SASL authentication: omit --user")
		}
		return nil
	}
	// Unlike DIGEST-MD5, PLAIN also works for an admin who was created without --zookeeper.
	if reply := auth.RespondPlain(challenge, c.login.User, c.login.Password); reply != nil && c.encrypted {
		_, err := c.exchange(reply)
		return err
	}
	check, reply, err := auth.RespondDigestMD5(challenge, c.login.User, c.login.Password)
	if err != nil {
		return err
	}
	last, err := c.exchange(reply)
	if err == nil && !check.Check(last) {
		err = errors.New("the server failed to prove that it knows the password")
	}
	return err
}

// exchange sends one SASL token and returns the server's token.
func (c *saslConn) exchange(token []byte) ([]byte, error) {
	request := binary.BigEndian.AppendUint32(nil, uint32(12+len(token)))
	request = binary.BigEndian.AppendUint32(request, 0) // xid
	request = binary.BigEndian.AppendUint32(request, saslOp)
	request = append(binary.BigEndian.AppendUint32(request, uint32(len(token))), token...)
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	reply, err := readFrame(c.Conn)
	if err != nil {
		return nil, err
	}
	if len(reply) < saslReplyHeader {
		return nil, io.ErrUnexpectedEOF
	}
	if code := int32(binary.BigEndian.Uint32(reply[saslReplyHeader-4:])); code != 0 {
		return nil, fmt.Errorf("wrong user name or password, too many failed logins, or the user may not log in to ZooKeeper (error %d); "+
			"an admin can always log in with --ca, and `cairn user passwd NAME --zookeeper` enables any other user", code)
	}
	body := reply[saslReplyHeader:]
	if len(body) < 4 || int32(binary.BigEndian.Uint32(body)) <= 0 {
		return nil, nil
	}
	return body[4:], nil
}

func readFrame(r io.Reader) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n > saslFrameMax {
		return nil, fmt.Errorf("received a frame of %d bytes: this is not a ZooKeeper server", n)
	}
	frame := make([]byte, n)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

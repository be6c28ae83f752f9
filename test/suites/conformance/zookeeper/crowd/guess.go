package main

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"time"

	"cairn/engine/ensemble/jute"
)

// guess logs in with wrong passwords, over TLS each time.
func guess(address string, dial func(network, address string, timeout time.Duration) (net.Conn, error), stop <-chan struct{}) {
	for t := time.NewTicker(time.Second / guesses); ; {
		select {
		case <-stop:
			t.Stop()
			return
		case <-t.C:
			go attempt(address, dial)
		}
	}
}

// attempt is one of them. What becomes of it is the server's affair.
func attempt(address string, dial func(network, address string, timeout time.Duration) (net.Conn, error)) {
	c, err := dial("tcp", address, 10*time.Second)
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	exchange := func(frame []byte) string {
		if _, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)); err != nil {
			return ""
		}
		var head [4]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return ""
		}
		b := make([]byte, binary.BigEndian.Uint32(head[:]))
		_, _ = io.ReadFull(c, b)
		return string(b)
	}
	q := jute.ConnectRequest{TimeoutMs: 4000, Passwd: make([]byte, 16), HasReadOnly: true}
	exchange(q.Append(nil))
	h := jute.RequestHeader{Xid: 1, Op: jute.OpSASL}
	_, nonce, _ := strings.Cut(exchange(jute.AppendBuffer(h.Append(nil), []byte{})), `nonce="`)
	nonce, _, _ = strings.Cut(nonce, `"`)
	exchange(jute.AppendBuffer(h.Append(nil), []byte(`username="anna",realm="zk-sasl-md5",nonce="`+nonce+
		`",nc=00000001,cnonce="x",digest-uri="zookeeper/zk-sasl-md5",response=0`)))
}

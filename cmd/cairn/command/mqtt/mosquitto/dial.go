package mosquitto

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"cairn/platform/keystore"
)

// Login says how to reach the running broker.
type Login struct {
	// Address is HOST:PORT, with mqtts:// before it for TLS, or the path of a Unix socket. If it is
	// empty, a listener of the configuration is used.
	Address        string
	User, Password string
}

// Address returns the address of a listener on this machine, or "" if the import can use none.
func (s *Setup) Address() (address string) {
	for _, l := range s.listeners {
		host, port := l.address()
		if ip, _ := netip.ParseAddr(host); host == "" || ip.IsUnspecified() {
			host = "localhost"
		}
		switch {
		case l.options["protocol"].word() == "websockets" || l.restriction().isSet():
		case port == "0":
			return host
		case !l.options["certfile"].isSet():
			return net.JoinHostPort(host, port)
		default:
			address = cmp.Or(address, "mqtts://"+net.JoinHostPort(host, port))
		}
	}
	return address
}

// connect logs in with MQTT 5, or with 3.1.1 to Mosquitto before 1.6. The connection ends with ctx.
func (s *Setup) connect(ctx context.Context, login Login) (c *conn, err error) {
	for _, v5 := range []bool{true, false} {
		socket, failed := s.dial(ctx, login.Address)
		if failed != nil {
			return nil, failed
		}
		context.AfterFunc(ctx, func() { socket.Close() })
		c = &conn{Conn: socket, in: bufio.NewReaderSize(socket, 256<<10), v5: v5} // the buffer must hold any topic
		if err = c.login(login.User, login.Password); !errors.Is(err, errVersion) {
			break
		}
	}
	return c, err
}

func (s *Setup) dial(ctx context.Context, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: responseTimeout}
	address, secure := strings.CutPrefix(strings.TrimPrefix(address, "mqtt://"), "mqtts://")
	if strings.Contains(address, "/") {
		return dialer.DialContext(ctx, "unix", address)
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(strings.Trim(address, "[]"), map[bool]string{false: "1883", true: "8883"}[secure])
	}
	if !secure {
		return dialer.DialContext(ctx, "tcp", address)
	}
	// The certificate rarely names localhost, so it must be the very one in the configuration.
	config := &tls.Config{InsecureSkipVerify: true, VerifyConnection: s.verifyCertificate}
	return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, "tcp", address)
}

func (s *Setup) verifyCertificate(state tls.ConnectionState) error {
	failure := errors.New("its certificate is in no certfile of the configuration")
	for _, l := range slices.DeleteFunc(slices.Clone(s.listeners), func(l *listener) bool { return !l.options["certfile"].isSet() }) {
		file, missing := s.locate(l.options["certfile"])
		chain, err := keystore.Source{Path: file}.Trusted()
		if err = cmp.Or(missing, err); err != nil {
			failure = fmt.Errorf("certfile: %w", err)
		} else if bytes.Equal(chain[0].Raw, state.PeerCertificates[0].Raw) {
			return nil
		}
	}
	return failure
}

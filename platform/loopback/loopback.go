// Package loopback gives tests and benchmarks addresses on 127.0.0.1 that stay free while a server
// restarts. It also runs a test in a network namespace of its own. It is for tests only, and starts
// no goroutine.
package loopback

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
)

// The range of ports that Listen tries. It lies below the kernel's ephemeral port range
// (net.ipv4.ip_local_port_range, by default from 32768), so an outgoing connection cannot take a
// server's port while the server is down.
const (
	portMin = 12000
	portMax = 32000
)

var last atomic.Uint32

func init() { last.Store(rand.Uint32N(portMax - portMin)) }

// Listen listens on a free port of 127.0.0.1 that this process has not used before.
func Listen() (net.Listener, error) {
	var refused error
	for range portMax - portMin {
		port := portMin + last.Add(1)%(portMax-portMin)
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
		if err == nil {
			return l, nil
		}
		refused = err
	}
	return nil, errors.Join(errors.New("no free port on 127.0.0.1"), refused)
}

// Address returns a host:port that was free a moment ago.
func Address() (string, error) {
	l, err := Listen()
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

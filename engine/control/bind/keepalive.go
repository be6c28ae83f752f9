package bind

import (
	"net"
	"time"
)

// probeIdle is how long a connection is idle before the first TCP keep-alive probe. With Go's 15 s,
// the probes would cost a client on a metered link 18 MB a month. Kafka keeps the kernel's two hours,
// but many NAT devices drop a connection after four minutes.
const probeIdle = 3 * time.Minute

// WithRareProbes returns a function like listen, whose connections are probed only after three idle
// minutes.
func WithRareProbes(listen func(network, address string) (net.Listener, error)) func(network, address string) (net.Listener, error) {
	return func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if err != nil {
			return nil, err
		}
		return Filter(l, probeRarely), nil
	}
}

func probeRarely(c net.Conn) bool {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetKeepAlivePeriod(probeIdle) // after a failure, the default applies
	}
	return true
}

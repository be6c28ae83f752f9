package link

import "time"

// timeoutSource is an optional interface of the Raft protocol's handler. The ensemble knows whether
// a majority is slow. The link cannot tell that from one stopped peer, for which it must not wait.
type timeoutSource interface {
	// TimeoutFactor returns the factor by which raft's timeouts are extended; normally 1.
	TimeoutFactor() int
}

func (l *Link) timeoutFactor() int {
	if source, ok := l.handlers[Raft].(timeoutSource); ok {
		return source.TimeoutFactor()
	}
	return 1
}

// extend adapts a timeout to slow nodes. The link's timeouts already allow for a factor of 2.
func (l *Link) extend(timeout time.Duration) time.Duration {
	return timeout * time.Duration(max(l.timeoutFactor()/2, 1))
}

// helloMax returns the time limit of a handshake. It grows faster than the other timeouts: after a
// start all handshakes compete for the CPU, and each one that times out must be paid for again.
func (l *Link) helloMax() time.Duration {
	if factor := l.timeoutFactor(); factor > 2 {
		return helloTimeout * time.Duration(factor)
	}
	return helloTimeout
}

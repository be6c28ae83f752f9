package transport

import (
	"bytes"
	"net"
	"sync/atomic"

	"cairn/engine/link"
)

// reportPrefix marks a report on the urgent Raft lane. No message of the ensemble begins with a zero
// byte, so older releases drop it.
const reportPrefix = "\x00net"

// Probes carries the traffic of package linkguard. Probes have connections of their own, which may
// block. Reports share the lane of raft's heartbeats, which stays open when new connections fail.
type Probes struct {
	raft    *Raft
	serve   atomic.Pointer[func(net.Conn)]
	receive atomic.Pointer[func(from uint64, report []byte)]
}

// Probes returns the transport for probes and reports.
func (r *Raft) Probes() *Probes { return &r.probes }

// Serve sets the functions that serve another node's probes, and that receive its reports. The
// second must not block.
func (p *Probes) Serve(serve func(net.Conn), receive func(from uint64, report []byte)) {
	p.serve.Store(&serve)
	p.receive.Store(&receive)
}

// Go runs f on a goroutine that Raft.Wait waits for.
func (p *Probes) Go(f func()) { p.raft.running.Go(f) }

// Dial opens a connection for probes. It can block for a few seconds.
func (p *Probes) Dial(to uint64) (net.Conn, error) { return p.raft.link.Open(link.Probe, to) }

// SendReport sends a small message, and does not block.
func (p *Probes) SendReport(to uint64, report []byte) {
	p.raft.link.Send(link.Raft, to, append([]byte(reportPrefix), report...), true)
}

// AbortPipes is link.Link.AbortPipes. The method is optional, because programs implement node.Link.
func (p *Probes) AbortPipes(to uint64) {
	if l, ok := p.raft.link.(pipeAborter); ok {
		l.AbortPipes(to)
	}
}

type pipeAborter interface{ AbortPipes(to uint64) }

var _ pipeAborter = (*link.Link)(nil)

// SendsSnapshot reports whether this node is sending a snapshot to another.
func (p *Probes) SendsSnapshot() bool {
	p.raft.mu.Lock()
	defer p.raft.mu.Unlock()
	return len(p.raft.sending) > 0
}

// intercept handles a report, and returns false for any other message.
func (p *Probes) intercept(from uint64, b []byte) bool {
	report, isReport := bytes.CutPrefix(b, []byte(reportPrefix))
	if receive := p.receive.Load(); isReport && receive != nil {
		(*receive)(from, report)
	}
	return isReport
}

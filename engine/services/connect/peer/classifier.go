package peer

// Signal is what the result of a request says about its records. Each protocol maps its statuses
// and errors to signals, and a Classifier decides what follows from them.
type Signal uint8

// The signals.
const (
	// Accepted means that the server has taken the records.
	Accepted Signal = iota
	// Unavailable cannot depend on the records: a failed dial or login, throttling, or HTTP's 503.
	Unavailable
	// Invalid is a refusal that by its definition names a record as the cause.
	Invalid
	// Oversized is a refusal that names the request's size as the cause.
	Oversized
	// Rejected usually means a bad record, but some servers send it during an outage: HTTP's 400.
	Rejected
	// Unexplained usually means an outage, but a record can cause it: HTTP's 500, or a disconnect or
	// a timeout after the request has begun.
	Unexplained
)

// Verdict is what to do about a request that has failed.
type Verdict uint8

// The verdicts.
const (
	// Retry means to send the same request again after a backoff.
	Retry Verdict = iota
	// Probe means to send another, small request at once, to pass its result to Classifier.Probed, and
	// then to retry. Without such a request, it is the same as Retry.
	Probe
	// Split means to send the records in smaller requests.
	Split
	// BadRecord means that the server does not accept the request's only record.
	BadRecord
	// TooLarge is BadRecord where the size is the stated or the likely cause.
	TooLarge
)

// Request is the size of a request.
type Request struct{ Records, Bytes int }

const (
	// An unexplained failure must occur this often in a row before the first probe, and after each.
	// A broken replica behind a round-robin balancer then cannot receive all attempts.
	failuresBeforeProbe = 3
	failuresAfterProbe  = 2
	// doubtMax limits the further failures that an unreliable server makes necessary.
	doubtMax = 24
	// doubtPerRecovery is added when a request succeeds that has failed before.
	doubtPerRecovery = 4
	// largeBytes is the size below which no link is suspected of a limit.
	largeBytes = 1 << 10
)

// Classifier separates "this record is bad", "try later" and "too large for this link", for one sequence
// of requests. Unless the server names the cause, it blames a record only if:
//
//  1. the record has failed alone,
//  2. a probe has then succeeded, and
//  3. the record has failed alone again, without a sign of an outage in between.
//
// No probe succeeds during an outage, and the record succeeds after it, so an outage of any length
// blames nothing. A server that fails at random can produce the pattern, so each sign of that makes
// step 3 longer. A Classifier is pure, and its zero value is ready.
type Classifier struct {
	// ExtraProbes repeats steps 2 and 3. Set it where a probe has no side effect.
	ExtraProbes int

	failures  int  // of the current request, since the last successful probe
	probes    int  // that have succeeded for the current request, since the last sign of an outage
	searching bool // a request was split, and its bad record has not been found
	doubt     int
	largest   int // the bytes of the largest accepted request
}

// Succeeded records that the server has accepted the current request.
func (c *Classifier) Succeeded(r Request) {
	if c.failures+c.probes > 0 {
		c.doubt = min(c.doubt+doubtPerRecovery*(1+c.probes), doubtMax)
	} else {
		c.doubt = max(c.doubt-1, 0)
	}
	c.failures, c.probes, c.largest = 0, 0, max(c.largest, r.Bytes)
}

// Failed records a failure of the current request. After Retry and Probe, the next call must be
// about the same records.
func (c *Classifier) Failed(r Request, s Signal) Verdict {
	if s == Unavailable {
		c.Reset()
		return Retry
	}
	several := r.Records > 1
	if s == Invalid || s == Oversized || several && (s == Rejected || c.searching || c.probes > 0) {
		return c.conclude(r, s)
	}
	switch c.failures++; {
	case c.failures < c.failuresNeeded(s):
		return Retry
	case c.probes <= c.ExtraProbes:
		return Probe
	}
	return c.conclude(r, s)
}

// Probed records the result of the probe that Failed has asked for.
func (c *Classifier) Probed(succeeded bool) {
	if succeeded {
		c.failures, c.probes = 0, c.probes+1
	} else {
		c.probes, c.searching, c.doubt = 0, false, min(c.doubt+1, doubtMax)
	}
}

// Confirming reports whether a probe has shown that the server works, so that a retry needs only
// a short backoff.
func (c *Classifier) Confirming() bool { return c.probes > 0 }

// Reset forgets the evidence against the current request. Call it when the request is abandoned,
// and when all parts of a split request are done.
func (c *Classifier) Reset() { c.failures, c.probes, c.searching = 0, 0, false }

func (c *Classifier) failuresNeeded(s Signal) int {
	switch {
	case c.probes > c.ExtraProbes:
		return failuresAfterProbe + c.doubt
	case s == Rejected:
		return 1
	case c.probes == 0:
		return failuresBeforeProbe
	}
	return failuresAfterProbe
}

func (c *Classifier) conclude(r Request, s Signal) Verdict {
	c.Reset()
	if r.Records > 1 {
		c.searching = s == Unexplained
		return Split
	}
	c.doubt /= 2 // the server was consistent
	if s == Oversized || s == Unexplained && r.Bytes > max(c.largest, largeBytes) {
		return TooLarge
	}
	return BadRecord
}

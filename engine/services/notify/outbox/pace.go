package outbox

import "time"

// gap is the least time between two requests. Slack and Google Chat allow one a second.
const gap = time.Second

// Rate limits the requests in any period. The zero value sets no limit.
type Rate struct {
	Requests int
	Period   time.Duration
}

// Pace keeps a node's requests within the rate limits of a target. Its times are monotonic.
type Pace struct {
	Rate  Rate
	ended []time.Duration // of the latest requests, oldest first
}

// Next returns the earliest time of the next request.
func (p *Pace) Next() (at time.Duration) {
	if len(p.ended) == 0 {
		return 0
	}
	if len(p.ended) == p.Rate.Requests {
		at = p.ended[0] + p.Rate.Period
	}
	return max(at, p.ended[len(p.ended)-1]+gap)
}

// Record notes the end of a request. A request that has failed counts too.
func (p *Pace) Record(now time.Duration) {
	p.ended = append(p.ended, now)
	p.ended = p.ended[max(len(p.ended)-max(p.Rate.Requests, 1), 0):]
}

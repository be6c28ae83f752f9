package transform

import (
	"errors"

	"cairn/engine/base/backoff"
	"cairn/engine/services/connectors/transform/inference"
	"cairn/engine/services/connectors/transform/steps"
)

// Infer implements child.Handler. It waits for a server that is down.
func (s *session) Infer(call steps.Call) ([]byte, error) {
	if s.inference == nil {
		return nil, inference.ErrUnknownServer
	}
	c, began := &s.batch.cost, s.now()
	defer func() { c.waited += s.now() - began }()
	for tries := 0; ; tries++ {
		sent := s.now()
		body, err := s.inference.Post(s.ctx, call)
		if _, rejected := errors.AsType[*steps.Rejection](err); err == nil || rejected {
			c.timeoutShare = max(c.timeoutShare, float64(s.now()-sent)/float64(call.Timeout))
			s.status.set(noteInference, "")
			return body, err
		}
		if s.ctx.Err() == nil {
			s.env.Meters.Retries.Add(1)
			s.status.set(noteInference, "it is waiting for its inference server: "+s.env.Remote().ExplainTLS(err).Error())
		}
		if err := s.pause(tries); err != nil {
			return nil, err
		}
		if !s.identity.caller().Admin {
			return nil, errRestart
		}
	}
}

// pause waits in the middle of a batch, before another request to a server. A transaction must not
// stay open meanwhile, and cannot be committed yet, so the session then starts again. It also does if
// the batch has several records, which may be too many for the server.
func (s *session) pause(tries int) error {
	if s.dirty || s.transaction.open || s.batch.records > 1 {
		backoff.Sleep(s.ctx, max(s.nextCommit-s.now(), 0)) // then the next session commits its first record
		return errRestart
	}
	if !backoff.Sleep(s.ctx, min(backoff.Delay(tries), refreshInterval)) {
		return s.ctx.Err()
	}
	return nil
}

package sockio

import "time"

func (r *rawSender) extendDeadline() error {
	if r.w.cfg.StallTimeout <= 0 {
		return nil
	}
	r.deadlineSet = true
	return r.w.conn.SetWriteDeadline(r.w.cfg.Now().Add(r.w.cfg.StallTimeout))
}

// clearDeadline removes the write deadline, which would otherwise fail a later Send.
func (r *rawSender) clearDeadline() error {
	if !r.deadlineSet {
		return nil
	}
	r.deadlineSet = false
	return r.w.conn.SetWriteDeadline(time.Time{})
}

package ensemble

import "time"

// promotionMax limits the wait for a promotion, which the leader can postpone indefinitely
// (quorum.Next).
const promotionMax = 2 * time.Second

// promotionWait keeps a future voter that has caught up from serving clients until it votes. As in
// ZooKeeper, a server that has started then counts towards the quorum, so that another server can be
// stopped. The wait applies only until the node first serves clients.
type promotionWait struct {
	until time.Duration // 0 if the wait has not begun
	over  bool
}

// begin starts the wait if a promotion is pending, and reports whether the node must wait.
func (w *promotionWait) begin(l *loop) bool {
	if !w.over && w.until == 0 && l.members.PromotionPending() {
		w.until = l.now.Mono + promotionMax
	}
	return w.running(l)
}

func (w *promotionWait) running(l *loop) bool {
	return !w.over && l.now.Mono < w.until && l.members.PromotionPending()
}

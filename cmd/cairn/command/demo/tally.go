package demo

import (
	"fmt"
)

// counts is what the demo shows.
type counts struct {
	Acknowledged int `json:"acknowledged"`
	Read         int `json:"read"`
	Lost         int `json:"lost"`
	Repeated     int `json:"repeated"`
}

func (n counts) String() string {
	return fmt.Sprintf("%d acknowledged, %d read back, %d lost", n.Acknowledged, n.Read, n.Lost)
}

// tally compares what one sensor has written with what is read. The sensor numbers its readings from
// 0, and sends the next one only after an acknowledgement, so a gap is a loss.
type tally struct{ acknowledged, next, lost, repeated int }

func (t *tally) read(sequence int) {
	if sequence < t.next {
		t.repeated++
		return
	}
	t.lost += sequence - t.next
	t.next = sequence + 1
}

// end counts the acknowledged readings that have not been read as lost.
func (t *tally) end() {
	t.lost += max(t.acknowledged-t.next, 0)
	t.next = max(t.next, t.acknowledged)
}

// sum leaves out a reading that was read before its acknowledgement has arrived.
func sum(all []tally) (n counts) {
	for _, t := range all {
		n.Acknowledged += t.acknowledged
		n.Read += min(t.next, t.acknowledged) - t.lost
		n.Lost += t.lost
		n.Repeated += t.repeated
	}
	return n
}

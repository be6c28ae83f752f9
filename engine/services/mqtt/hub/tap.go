package hub

import (
	"encoding/binary"
	"fmt"
	"strings"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

// A tap is a service's connection for watching live messages. It has no input, and each of its
// outputs has this form:
//
//	+------------+---------------------------+--------------------------------+
//	| reason (1) | messages skipped, all (8) | messages (state.AppendMessage) |
//	+------------+---------------------------+--------------------------------+
const tapHeaderBytes = 9

// TapPrefix begins the client ID of each tap. No client can choose such an ID.
const TapPrefix = "\x00"

func isTap(x *state.Session) bool { return strings.HasPrefix(x.ID, TapPrefix) }

// openTap subscribes, and sends the first output.
func (c *Conn) openTap(filters []packet.Filter) {
	c.hub.state.Retained.Examined = 0
	for _, f := range filters {
		if reason := c.subscribe(f, 0); reason.Failed() {
			c.beginTapOutput(reason, 0)
			c.hub.Close(c, packet.Success)
			return
		}
	}
	c.beginTapOutput(packet.Success, 0)
	c.wake()
}

func (c *Conn) beginTapOutput(reason packet.Reason, skipped int64) {
	if len(c.out) == 0 {
		c.write(binary.BigEndian.AppendUint64(append(c.out, byte(reason)), uint64(skipped)))
	}
}

// ParseTapOutput decodes the data of one Effects.Send to a tap. The messages borrow data.
func ParseTapOutput(data []byte) (messages []state.Message, skipped int64, err error) {
	switch {
	case len(data) < tapHeaderBytes:
		return nil, 0, state.ErrFormat
	case packet.Reason(data[0]) == packet.NotAuthorized:
		return nil, 0, fmt.Errorf("%w to subscribe to this filter", ErrDenied)
	case packet.Reason(data[0]).Failed():
		return nil, 0, fmt.Errorf("%w: it has no memory for another subscription", ErrQuota)
	}
	messages, err = state.DecodeMessages(data[tapHeaderBytes:])
	return messages, int64(binary.BigEndian.Uint64(data[1:])), err
}

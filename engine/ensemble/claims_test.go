package ensemble

import (
	"testing"

	"cairn/engine/ensemble/jute"
)

func TestARefusalAfterAnUnknownOutcomeFreesTheIncarnation(t *testing.T) {
	for _, opened := range []bool{false, true} {
		c := claims{open: 3}
		c.end(opened, jute.OK, nil)
		c.end(false, jute.OK, ErrUncertain)
		c.end(false, jute.OK, ErrNoQuorum)
		if c == (claims{}) {
			t.Error("the number is free while its session may be open")
		}
		c.open++
		c.end(false, jute.NodeExists, nil)
		if free := c == (claims{}); free == opened {
			t.Errorf("with an opened session %t: %+v", opened, c)
		}
	}
}

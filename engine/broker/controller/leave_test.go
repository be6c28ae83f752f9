package controller

import (
	"strings"
	"testing"
)

// A leader that reaches no follower may have shrunk the ISR to itself. It must not keep the partition.
func TestALeavingBrokerDoesNotBlockEligibleReplicas(t *testing.T) {
	r := started(4, strings.Fields("create t assign=1,2,3"))
	run := func(command string) { r.run(strings.Fields(command)) }
	led := func() (led int) {
		r.c.Leave(Leave{Broker: 1, BrokerEpoch: r.catalog.Current().Broker(1).Epoch}, func(n int, _ error) { led = n })
		run("leave 1")
		return led
	}
	run("create single assign=1")
	run("insync 1 t:0 1")
	if n := led(); n != 0 {
		t.Errorf("the broker is told to stay for %d partitions", n)
	}
	run("leave 2")
	run("unregister 3")
	if n := led(); n != 2 {
		t.Errorf("without a successor, the broker is told to stay for %d partitions", n)
	}
}

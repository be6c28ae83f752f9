package broker

import (
	"sync/atomic"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
)

// Private is what a service needs to run a state machine on a private log
// (catalog.TopicRules.Private).
type Private struct {
	Runtime mailbox.Runtime
	// KeptClock is Deps.KeptClock.
	KeptClock func(clock.Now) bool
	// Ensure asks the controller to create the topic, unless it exists.
	Ensure func(topic string, done func(error))
	// Watch sets the one function that is called after each change of the metadata, and when this
	// node gains or loses the leadership of a private log. The function must not block.
	Watch func(changed func())
}

// PrivateOf returns the broker's support for private logs.
func PrivateOf(b *Broker) Private {
	return Private{
		Runtime: b.deps.Runtime, KeptClock: b.deps.KeptClock, Ensure: b.router.EnsureTopic,
		Watch: func(changed func()) { b.private.changed.Store(&changed) },
	}
}

type privateWatch struct{ changed atomic.Pointer[func()] }

func (w *privateWatch) notify() {
	if changed := w.changed.Load(); changed != nil {
		(*changed)()
	}
}

// led implements topics.Deps.Led.
func (b *Broker) led(r *replica.Replica, leader bool, epoch int32) {
	b.coordinators.Led(r, leader, epoch)
	if catalog.IsPrivate(r.TopicPartition().Topic) {
		b.private.notify()
	}
}

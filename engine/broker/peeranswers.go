package broker

import (
	"errors"
	"net"
	"slices"
	"strings"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/trim"
)

// What the controller asks each broker. Names and fields are those of the first release: nodes are
// upgraded one by one.
const (
	questionEpochs = "epochs" // the highest leader epoch in each log
	questionDrop   = "drop"   // whether nothing of a deleted topic is left
)

type (
	epochsAsked struct {
		After *controller.PartitionEpoch `json:",omitempty"` // those behind it
	}
	epochs struct {
		Epochs []controller.PartitionEpoch `json:",omitempty"`
		More   bool                        `json:",omitempty"`
	}
	dropAsked struct{ Topic catalog.UUID }
)

// handlers take what other brokers send.
func (b *Broker) handlers() *peer.Handlers {
	return &peer.Handlers{
		Questions: map[string]peer.Question{
			questionEpochs: peer.Answer(b.answerEpochs),
			questionDrop: peer.Answer(func(_ int32, q dropAsked, done func(nothing, error)) {
				b.topics.Dropped(q.Topic, func() { done(nothing{}, nil) })
			}),
			trim.Name:               peer.Answer(b.trim.Followed),
			questionForward:         peer.Answer(b.answerForward),
			questionJoin:            peer.Answer(b.answerJoin),
			questionMark:            peer.Answer(b.answerMark),
			questionClientState:     peer.Answer(b.clientState.answer),
			questionIntact:          peer.Answer(intactBatches{b}.answer),
			questionHeldBack:        peer.Answer(b.answerHeldBack),
			requestEnsure.name:      requestEnsure.answered(b),
			requestProducerIDs.name: requestProducerIDs.answered(b),
			requestInSync.name:      requestInSync.answered(b),
			requestLeave.name:       requestLeave.answered(b),
			requestRebalance.name:   requestRebalance.answered(b),
		},
		Vouch: b.vouched,
		Serve: func(c net.Conn, broker int32) { b.server.ServeBox(c, broker) },
	}
}

// vouched takes what a follower vouches for.
func (b *Broker) vouched(v fetcher.Voucher) {
	if t := b.catalog.Current().TopicByID(catalog.UUID(v.Topic)); t != nil {
		if r, err := b.topics.Lookup(t.Name, v.Partition); err == nil && r != nil && r.TopicID() == v.Topic {
			r.Vouch(v.Member, v.Epoch, v.Offset)
		}
	}
}

// epochsMax is how many epochs one answer has: it must fit a question's bound.
const epochsMax = 400

func (b *Broker) answerEpochs(_ int32, q epochsAsked, done func(epochs, error)) {
	list := b.epochs()
	if q.After != nil {
		at, there := slices.BinarySearchFunc(list, *q.After, compareEpochs)
		if there {
			at++
		}
		list = list[at:]
	}
	n := min(len(list), epochsMax)
	done(epochs{list[:n], n < len(list)}, nil)
}

// epochs are the highest leader epochs of this broker's logs, in order.
func (b *Broker) epochs() []controller.PartitionEpoch {
	var list []controller.PartitionEpoch
	for _, e := range b.topics.Epochs() {
		list = append(list, controller.PartitionEpoch(e))
	}
	slices.SortFunc(list, compareEpochs)
	return list
}

func compareEpochs(x, y controller.PartitionEpoch) int {
	if c := strings.Compare(string(x.Topic[:]), string(y.Topic[:])); c != 0 {
		return c
	}
	return int(x.Partition) - int(y.Partition)
}

// brokers is how the controller asks brokers: its own at once, others over the link.
type brokers struct{ b *Broker }

var errAlone = errors.New("this node is alone")

// HighestEpochs implements controller.Brokers.
func (k brokers) HighestEpochs(id int32, done func([]controller.PartitionEpoch, error)) {
	switch {
	case id == k.b.cfg.ID:
		done(k.b.epochs(), nil)
	case k.b.deps.Peers == nil:
		done(nil, errAlone)
	default:
		k.moreEpochs(id, nil, done)
	}
}

// moreEpochs asks for what is behind the last, until nothing is.
func (k brokers) moreEpochs(id int32, list []controller.PartitionEpoch, done func([]controller.PartitionEpoch, error)) {
	var q epochsAsked
	if len(list) > 0 {
		q.After = &list[len(list)-1]
	}
	peer.Ask(k.b.deps.Peers, id, questionEpochs, q, func(r epochs, err error) {
		if list = append(list, r.Epochs...); err == nil && r.More && len(r.Epochs) > 0 && len(list) <= k.b.cfg.Limits.Storage.PartitionsMax {
			k.moreEpochs(id, list, done)
			return
		}
		done(list, err)
	})
}

// DropTopic implements controller.Brokers.
func (k brokers) DropTopic(id int32, topic catalog.UUID, done func(error)) {
	switch {
	case id == k.b.cfg.ID:
		k.b.topics.Dropped(topic, func() { done(nil) })
	case k.b.deps.Peers == nil:
		done(errAlone)
	default:
		peer.Ask(k.b.deps.Peers, id, questionDrop, dropAsked{topic}, func(_ nothing, err error) { done(err) })
	}
}

package broker

import (
	"errors"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/trim"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/hold"
)

// Requests from the controller to brokers. Request names and JSON fields must stay as in the first
// release, for rolling upgrades.
const (
	rpcEpochs = "epochs" // returns the highest leader epoch in each log
	rpcDrop   = "drop"   // waits until the broker has no partition of a deleted topic left
)

type (
	epochsRequest struct {
		// pagination: return only the partitions after this one
		After *controller.PartitionEpoch `json:"After,omitempty"`
		// Incarnation is the registered run of the receiver.
		Incarnation catalog.UUID `json:"Incarnation,omitzero"`
	}
	epochs struct {
		Epochs []controller.PartitionEpoch `json:"Epochs,omitempty"`
		More   bool                        `json:"More,omitempty"`
	}
	dropRequest struct {
		Topic catalog.UUID `json:"Topic"`
	}
	nothing struct{}
)

// handlers returns the handlers for requests from other brokers.
func (b *Broker) handlers() *peer.Handlers {
	h := &peer.Handlers{
		Requests: map[string]peer.Handler{
			rpcEpochs: peer.NewHandler(b.handleEpochs),
			rpcDrop: peer.NewHandler(func(_ int32, q dropRequest, done func(nothing, error)) {
				b.topics.Dropped(q.Topic, func() { done(nothing{}, nil) })
			}),
			trim.Name:      peer.NewHandler(b.trim.Followed),
			hold.QueryName: peer.NewHandler(b.topics.Unsent),
			rpcFlushed:     peer.NewHandler(b.handleFlushed),
			rpcIntact:      peer.NewHandler(b.handleIntact),
		},
		Durable: b.onDurableOffset,
		Phase:   b.rounds.Follow,
		Serve:   func(c net.Conn, broker int32) { b.server.ServeNode(c, broker) },
	}
	maps.Copy(h.Requests, b.router.Handlers())
	maps.Copy(h.Requests, b.coordinators.Handlers())
	return h
}

// onDurableOffset tells the local leader replica up to which offset a follower has flushed.
func (b *Broker) onDurableOffset(v fetcher.DurableOffset) {
	if t := b.catalog.Current().TopicByID(catalog.UUID(v.Topic)); t != nil {
		if r, err := b.topics.Lookup(t.Name, v.Partition); err == nil && r != nil && r.TopicID() == v.Topic {
			r.SetDurableOffset(v.Member, v.Epoch, v.Offset)
		}
	}
}

// epochsMax limits the leader epochs in one response, so that it fits in an inter-broker message.
const epochsMax = 300

func (b *Broker) handleEpochs(_ int32, q epochsRequest, done func(epochs, error)) {
	if !q.Incarnation.IsZero() && q.Incarnation != b.incarnation {
		done(epochs{}, &controller.Error{Kind: kerr.StaleBrokerEpoch})
		return
	}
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

// epochs returns the highest leader epoch of each log on this broker, sorted by topic id and
// partition.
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

// brokers implements controller.Brokers. It calls the local broker directly, and sends requests to
// other brokers over the inter-node connection.
type brokers struct{ b *Broker }

var errStandalone = errors.New("this node is standalone and cannot reach other brokers")

// HighestEpochs implements controller.Brokers.
func (k brokers) HighestEpochs(id int32, done func([]controller.PartitionEpoch, error)) {
	switch {
	case id == k.b.cfg.ID:
		done(k.b.epochs(), nil)
	case k.b.deps.Peers == nil:
		done(nil, errStandalone)
	default:
		k.moreEpochs(id, nil, done)
	}
}

// moreEpochs fetches the remaining pages of a broker's leader epochs and appends them to list.
func (k brokers) moreEpochs(id int32, list []controller.PartitionEpoch, done func([]controller.PartitionEpoch, error)) {
	var q epochsRequest
	if b := k.b.catalog.Current().Broker(id); b != nil {
		q.Incarnation = b.Incarnation
	}
	if len(list) > 0 {
		q.After = &list[len(list)-1]
	}
	peer.Request(k.b.deps.Peers, id, rpcEpochs, q, func(r epochs, err error) {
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
		done(errStandalone)
	default:
		peer.Request(k.b.deps.Peers, id, rpcDrop, dropRequest{topic}, func(_ nothing, err error) { done(err) })
	}
}

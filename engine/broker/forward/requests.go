package forward

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/peer"
	"cairn/engine/kafka/catalog"
)

// Requests from brokers to the controller, and their responses. Request names and JSON fields must
// stay as in the first release, for rolling upgrades.
type (
	nothing       struct{}
	ensureRequest struct {
		Name string `json:"Name"`
	}
	producerIDs struct {
		First int64 `json:"First,omitempty"`
		Count int32 `json:"Count,omitempty"`
	}
	inSyncRequest struct {
		InSync controller.AlterInSync `json:"InSync"`
	}
	inSyncs struct {
		InSync []inSync `json:"InSync"`
	}
	inSync struct {
		Topic     catalog.UUID `json:"Topic"`
		Partition int32        `json:"Partition"`
		Code      int16        `json:"Code,omitempty"`
		Message   string       `json:"Message,omitempty"`
	}
	leaveRequest struct {
		Leave controller.Leave `json:"Leave"`
	}
	stillLed struct {
		Count int32 `json:"Count,omitempty"`
	}
	rebalanceRequest struct {
		Rebalance *controller.RebalanceControl `json:"Rebalance,omitempty"` // nil requests the status
	}
	rebalance struct {
		Rebalance *controller.RebalanceStatus `json:"Rebalance,omitempty"`
	}
)

// errWrongBroker rejects a request that one broker makes on behalf of another.
var errWrongBroker = &controller.Error{Kind: kerr.InvalidRequest, Message: "the broker id in the request does not match the sender"}

// requestEnsure asks the controller to create a topic if it does not exist.
var requestEnsure = request[ensureRequest, nothing]{"ensure",
	func(c *controller.Controller, _ int32, q ensureRequest, done func(nothing, error)) {
		c.EnsureTopic(q.Name, func(err error) { done(nothing{}, err) })
	}}

// requestProducerIDs allocates a block of producer ids.
var requestProducerIDs = request[nothing, producerIDs]{"ids",
	func(c *controller.Controller, _ int32, _ nothing, done func(producerIDs, error)) {
		c.AllocateProducerIDs(func(first int64, count int32, err error) { done(producerIDs{first, count}, err) })
	}}

// requestInSync changes the ISR of partitions, like Kafka's AlterPartition.
var requestInSync = request[inSyncRequest, inSyncs]{"insync",
	func(c *controller.Controller, from int32, q inSyncRequest, done func(inSyncs, error)) {
		if q.InSync.Broker != from {
			done(inSyncs{}, errWrongBroker)
			return
		}
		c.AlterInSync(q.InSync, func(results []controller.InSyncResult) {
			var all inSyncs
			for _, r := range results {
				one := inSync{Topic: r.Topic, Partition: r.Partition}
				if r.Err != nil {
					if errors.Is(r.Err, kerr.NotController) { // NOT_CONTROLLER applies to the whole request
						done(inSyncs{}, r.Err)
						return
					}
					one.Code, one.Message = r.Err.Kind.Code, r.Err.Message
				}
				all.InSync = append(all.InSync, one)
			}
			done(all, nil)
		})
	}}

// requestLeave moves leadership away from a broker that is shutting down (controlled shutdown).
var requestLeave = request[leaveRequest, stillLed]{"leave",
	func(c *controller.Controller, from int32, q leaveRequest, done func(stillLed, error)) {
		if q.Leave.Broker != from {
			done(stillLed{}, errWrongBroker)
			return
		}
		c.Leave(q.Leave, func(led int, err error) { done(stillLed{int32(led)}, err) })
	}}

// requestContest asks for an election, because the leader lacks records of a follower.
var requestContest = request[controller.Contest, nothing]{"contest",
	func(c *controller.Controller, from int32, q controller.Contest, done func(nothing, error)) {
		if q.Broker != from {
			done(nothing{}, errWrongBroker)
			return
		}
		c.Contest(q, func(err error) { done(nothing{}, err) })
	}}

// requestComplain reports a broker that delays commits.
var requestComplain = request[catalog.Suspension, nothing]{"complain",
	func(c *controller.Controller, _ int32, q catalog.Suspension, done func(nothing, error)) {
		c.Complain(q, func(err error) { done(nothing{}, err) })
	}}

// requestRebalance pauses or resumes automatic rebalancing, or returns its status.
var requestRebalance = request[rebalanceRequest, rebalance]{"rebalance",
	func(c *controller.Controller, _ int32, q rebalanceRequest, done func(rebalance, error)) {
		if q.Rebalance != nil {
			c.ControlRebalance(*q.Rebalance, func(err error) { done(rebalance{}, err) })
			return
		}
		c.RebalanceStatus(func(s controller.RebalanceStatus, err error) { done(rebalance{&s}, err) })
	}}

// EnsureTopic creates an internal topic if it does not exist.
func (f *Router) EnsureTopic(name string, done func(error)) {
	callController(f, requestEnsure, ensureRequest{name}, func(_ nothing, err error) { done(err) })
}

// AllocateProducerIDs allocates a block of producer ids.
func (f *Router) AllocateProducerIDs(done func(first int64, count int32, err error)) {
	callController(f, requestProducerIDs, nothing{}, func(ids producerIDs, err error) { done(ids.First, ids.Count, err) })
}

// ControlRebalance pauses or resumes the controller's automatic rebalancing of replicas.
func (f *Router) ControlRebalance(q controller.RebalanceControl, done func(error)) {
	callController(f, requestRebalance, rebalanceRequest{&q}, func(_ rebalance, err error) { done(err) })
}

// RebalanceStatus passes the status of automatic rebalancing to the done callback.
func (f *Router) RebalanceStatus(done func(controller.RebalanceStatus, error)) {
	callController(f, requestRebalance, rebalanceRequest{}, func(r rebalance, err error) {
		switch {
		case r.Rebalance != nil:
			done(*r.Rebalance, err)
		case err != nil:
			done(controller.RebalanceStatus{}, err)
		default:
			done(controller.RebalanceStatus{}, errors.New("the controller's response has no rebalance status"))
		}
	})
}

// AlterInSync changes the ISR of one partition that this broker leads.
func (f *Router) AlterInSync(brokerEpoch int64, change controller.InSyncChange, done func(error)) {
	request := controller.AlterInSync{Broker: f.Self, BrokerEpoch: brokerEpoch, Partitions: []controller.InSyncChange{change}}
	callController(f, requestInSync, inSyncRequest{request}, func(a inSyncs, err error) {
		if err == nil && len(a.InSync) == 1 {
			err = peer.ErrorOf(a.InSync[0].Code, a.InSync[0].Message)
		}
		done(err)
	})
}

// Contest asks for an election in a partition whose leader lacks records of this broker.
func (f *Router) Contest(q controller.Contest, done func(error)) {
	callController(f, requestContest, q, func(_ nothing, err error) { done(err) })
}

// Complain reports a broker that delays commits. It does not retry, because the next delay repeats it.
func (f *Router) Complain(verdict catalog.Suspension) {
	callController(f, requestComplain, verdict, func(nothing, error) {})
}

// Leave moves this broker's leaderships to other brokers. The done callback receives the number of
// partitions that this broker still leads.
func (f *Router) Leave(brokerEpoch int64, done func(led int, err error)) {
	q := leaveRequest{controller.Leave{Broker: f.Self, BrokerEpoch: brokerEpoch}}
	callController(f, requestLeave, q, func(a stillLed, err error) { done(int(a.Count), err) })
}

// LeaveThrough is like Leave, but asks the given node without consulting the local controller.
func (f *Router) LeaveThrough(controllerID int32, brokerEpoch int64, done func(led int, err error)) {
	q := leaveRequest{controller.Leave{Broker: f.Self, BrokerEpoch: brokerEpoch}}
	peer.Request(f.Peers, controllerID, requestLeave.name, q, func(a stillLed, err error) { done(int(a.Count), err) })
}

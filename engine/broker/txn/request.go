package txn

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Ticket identifies a request, so that its Reply can be matched to it. Zero means that no reply is
// wanted.
type Ticket uint64

// Request is a request to the transaction coordinator: *Init, *Add, *End or *Describe.
type Request interface {
	// TransactionalID returns the transactional id, which determines the coordinator.
	TransactionalID() string
	target() *Target
}

// Target holds the fields that every Request has: the transactional id that it is for, and the
// ticket that identifies it.
type Target struct {
	Ticket Ticket // assigned by the coordinator
	ID     string // the transactional id
}

// TransactionalID returns the request's transactional id.
func (t *Target) TransactionalID() string { return t.ID }
func (t *Target) target() *Target         { return t }

// SetTicket assigns a ticket to a request.
func SetTicket(q Request, t Ticket) { q.target().Ticket = t }

// Init is InitProducerId (22) with a transactional id.
type Init struct {
	Target
	Timeout time.Duration
	// Producer and Epoch are -1 for a new producer. A producer that recovers from an error sends
	// its current values (KIP-360).
	Producer int64
	Epoch    int16
}

// Add is AddPartitionsToTxn (24) for one transaction, or AddOffsetsToTxn (25). It comes from a
// producer, or from a partition leader that has received a producer's transactional records.
type Add struct {
	Target
	Producer   int64
	Epoch      int16
	Partitions []Partition
	Version    Version
	// Verify checks that the partitions are in the transaction, without adding them.
	Verify bool
}

// End is EndTxn (26).
type End struct {
	Target
	Producer int64
	Epoch    int16
	Commit   bool
	Version  Version
}

// Describe is DescribeTransactions (65) for one transaction.
type Describe struct{ Target }

// Reply is a response that may be sent immediately.
type Reply struct {
	To       Ticket
	Response Response
}

// Response is the response to any Request.
type Response struct {
	Err *kerr.Error
	// Producer and Epoch are the values for the producer to use next. They are set after an Init,
	// and after an End with transaction version 2.
	Producer int64
	Epoch    int16
	// Missing lists the partitions of a Verify request that are not in the transaction.
	Missing []Partition
	// Described is the result of a Describe.
	Described *Described
}

// Described is the state of a transaction as DescribeTransactions and ListTransactions report it.
type Described struct {
	ID         string
	Producer   int64
	Epoch      int16
	State      State
	Timeout    time.Duration
	Started    int64 // Unix milliseconds; -1 if no transaction has begun
	Partitions []Partition
}

// Hanging asks a node to confirm that it coordinates no open transaction of a producer that includes
// a partition.
type Hanging struct {
	Producer  int64     `json:"Producer"`
	Partition Partition `json:"Partition"`
	// Epochs has the leader epoch of each partition of __transaction_state that the node must lead.
	Epochs map[int32]int32 `json:"Epochs"`
}

// Matches reports whether d is the transaction in question.
func (h Hanging) Matches(d *Described) bool {
	return d.Producer == h.Producer && slices.Contains(d.Partitions, h.Partition)
}

func refusal(err *kerr.Error) Response {
	return Response{Err: err, Producer: noProducer, Epoch: noEpoch}
}

// Refuse returns a response with the error err, for a request that is rejected before it reaches
// Step.
func Refuse(err *kerr.Error) Response { return refusal(err) }

// Markers describes the commit or abort markers to write to a transaction's partitions, once the
// decision is committed to the log. The coordinator resends the markers until every partition has
// written one (see Transactions.Marked), or until it no longer leads the partition of
// __transaction_state.
type Markers struct {
	ID         string
	Producer   int64
	Epoch      int16
	Commit     bool
	Version    Version
	Partitions []Partition
}

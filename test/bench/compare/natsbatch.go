package main

import (
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The headers of JetStream's atomic batch publishing.
const (
	batchID       = "Nats-Batch-Id"
	batchSequence = "Nats-Batch-Sequence"
	batchCommit   = "Nats-Batch-Commit"
)

// batchMessagesMax is the server's default limit on the size of a batch.
const batchMessagesMax = 1000

// natsBatcher groups messages into atomic batches, for each of which the server flushes only once.
// nats.go leaves this grouping to the application. Only a batch's last message is acknowledged.
type natsBatcher struct {
	js   jetstream.JetStream
	fail func(id int, err error)

	mu      sync.Mutex // guards pending, and keeps batches in order
	pending []*nats.Msg
}

// add sends the batch when it is full, or at most linger after its first message.
func (b *natsBatcher) add(m *nats.Msg) {
	b.mu.Lock()
	b.pending = append(b.pending, m)
	count := len(b.pending)
	b.mu.Unlock()
	switch count {
	case 1:
		time.AfterFunc(linger, b.send)
	case batchMessagesMax:
		b.send()
	}
}

func (b *natsBatcher) send() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, m := range b.pending {
		m.Header = nats.Header{batchID: {strconv.Itoa(recordID(b.pending[0]))}, batchSequence: {strconv.Itoa(i + 1)}}
		var err error
		if i < len(b.pending)-1 {
			err = b.js.Conn().PublishMsg(m)
		} else {
			m.Header.Set(batchCommit, "1")
			_, err = b.js.PublishMsgAsync(m)
		}
		if err != nil {
			b.fail(recordID(m), err)
			break
		}
	}
	b.pending = nil
}

// covered returns the number of consecutive records that the acknowledgement of m confirms.
func covered(m *nats.Msg) int {
	count, _ := strconv.Atoi(m.Header.Get(batchSequence))
	return max(count, 1)
}

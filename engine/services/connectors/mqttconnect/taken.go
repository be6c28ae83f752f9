package mqttconnect

import (
	"context"
	"math/rand/v2"

	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/mqtt/server"
	"cairn/engine/services/mqtt/state"
)

// The server offers a recorder the messages with QoS 0 that nothing else needs, before it would
// write them to its log. Usually the recorder then writes them once, and stores no state at all. If
// the topic does not accept them promptly, it stores them under takenKey, together with the plan of
// their batch. So they are durable about as soon as they would have been in the log.
const takenKey = "taken"

// A source stopped while it could write neither to its topic nor to its state. Up to a second of
// MQTT messages with QoS 0 may be missing. Grade: bad.
const codeUnwritten task.Code = "mqtt-qos0-unwritten"

// take records the messages that the server has offered.
func (r *recorder) take(ctx context.Context) error {
	token := rand.Uint64() | 1
	if err := r.retry(ctx, func() (err error) {
		r.taken, err = r.server.TakeFeed(ctx, r.name, r.at.Offset, token)
		return err
	}); err != nil || len(r.taken) == 0 {
		return err
	}
	r.takenStored = false
	err := r.writeTaken(ctx, len(r.taken), r.writer.WriteLazily)
	if err != nil && !r.takenStored {
		r.env.Incident(task.Incident{Code: codeUnwritten, Effect: task.Gap, Records: int64(len(r.taken)),
			Text: "the connector stopped before they were written to " + r.target})
	}
	r.taken = nil
	return err
}

// resumeTaken writes the messages that an earlier task has stored and not written.
func (r *recorder) resumeTaken(ctx context.Context) error {
	left := min(r.at.Taken, len(r.taken))
	r.at.Taken = 0
	if left == 0 {
		return nil
	}
	return r.writeTaken(ctx, left, r.writer.Write)
}

// writeTaken writes the last ones of the taken messages.
func (r *recorder) writeTaken(ctx context.Context, left int, write writeFunc) error {
	_, err := r.write(ctx, r.taken[len(r.taken)-left:], write, func(n int) []byte {
		p := r.at
		p.Taken = left - n
		return p.encode()
	})
	return err
}

// replayTaken returns the taken messages between two positions.
func (r *recorder) replayTaken(from, to feedPosition) []delivery.Record {
	n := len(r.taken)
	if from.Taken > n || to.Taken > from.Taken { // the state is from a damaged tree
		return nil
	}
	return r.appendRecords(nil, r.taken[n-from.Taken:n-to.Taken])
}

// encodeTaken returns the value of takenKey that belongs to a position.
func encodeTaken(taken []server.Message, at feedPosition) (data []byte) {
	for i := 0; at.Taken > 0 && i < len(taken); i++ {
		data = state.AppendMessage(data, &taken[i])
	}
	return data
}

func decodeTaken(data []byte) []server.Message {
	messages, _ := state.DecodeMessages(data) // encodeTaken has written them
	return messages
}

package dispatch

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
)

// The server refused records for a while, and meanwhile accepted a later record of their partition.
// All have arrived, but out of order. Grade: bad.
const codeReordered task.Code = "delivery-reordered"

// aheadKey is the state's key for ledger.ahead, as a JSON array. It is absent while that is empty.
const aheadKey = "target/ahead"

type recordID struct {
	Stream    string `json:"s"`
	Partition int32  `json:"p"`
	Offset    int64  `json:"o"`
}

func idOf(x Item) recordID { return recordID{x.Batch.Stream, x.Batch.Partition, x.Record.Offset} }

func (id recordID) follows(other recordID) bool {
	return id.Offset > other.Offset && id.Partition == other.Partition && id.Stream == other.Stream
}

// ledger has the records that the server has, or may have, beyond the sink's position.
type ledger struct {
	ahead   map[recordID]bool // delivered before their turn
	unsaved bool              // ahead has changed
	resends map[recordID]int  // the attempts whose outcome is unknown
}

func loadLedger(state task.State) ledger {
	l := ledger{ahead: map[recordID]bool{}, resends: map[recordID]int{}}
	var ids []recordID
	_ = json.Unmarshal(state.Get(aheadKey), &ids) // the key is usually absent
	for _, id := range ids {
		l.ahead[id] = true
	}
	return l
}

// Attempted records whether a request may have left a copy of an item at the server.
func (d *Dispatcher) Attempted(x Item, r Result) {
	if r.NoResponse || r.MaybeStored && d.resends[idOf(x)] == 0 {
		d.resends[idOf(x)]++
	}
}

// Suspect records that an item has failed by itself, so that DeliveredAhead counts as its probe.
func (d *Dispatcher) Suspect(x Item) {
	if len(d.suspects) < limits.SinkAheadMax {
		d.suspects[idOf(x)] = false
	}
}

// Delivered counts items that the server has accepted in their turn.
func (d *Dispatcher) Delivered(items ...Item) {
	d.accepted(items)
	for _, x := range items {
		d.count(x)
	}
}

// DeliveredAhead records that the server has accepted an item while an earlier one is failing.
func (d *Dispatcher) DeliveredAhead(x Item) {
	d.accepted([]Item{x})
	d.ahead[idOf(x)], d.unsaved = true, true
	for id := range d.suspects {
		if id.Stream == x.Batch.Stream { // another topic may have another route
			d.suspects[id] = true
		}
	}
}

// IsAhead reports whether an item has been delivered before its turn.
func (d *Dispatcher) IsAhead(x Item) bool { return d.ahead[idOf(x)] }

// Skip is IsAhead for an item whose turn has come, and counts it as delivered.
func (d *Dispatcher) Skip(x Item) bool {
	ahead := d.IsAhead(x)
	if ahead {
		d.count(x)
	}
	return ahead
}

func (d *Dispatcher) count(x Item) {
	x.Batch.Delivered(d.env, x.Record)
	if d.link.Delivered != nil {
		d.link.Delivered(x)
	}
}

func (d *Dispatcher) accepted(items []Item) {
	d.peer.Succeeded()
	if len(d.onlyEmpty)+len(d.postponed) > 0 {
		route := d.link.Route(items[0].Batch)
		delete(d.onlyEmpty, route)
		delete(d.postponed, idOf(items[0]))
		for _, p := range d.postponed {
			p.routeWorks = p.routeWorks || p.route == route
		}
	}
	if len(d.resends)+len(d.suspects)+len(d.ahead) == 0 {
		return
	}
	repeats, late := 0, 0
	for _, x := range items {
		id := idOf(x)
		repeats += d.resends[id]
		delete(d.resends, id)
		if _, suspected := d.suspects[id]; suspected {
			d.acquit()
		}
		if d.overtaken(id) {
			late++
		}
	}
	if d.repeated(repeats); late > 0 {
		d.env.Incident(task.Incident{Code: codeReordered, Effect: task.Altered, Records: int64(late),
			Text: fmt.Sprintf("%s accepted them only after a later record of topic %s", d.peer.Name, items[0].Batch.Topic)})
	}
}

// overtaken reports whether a record stays behind a later one. With LastWins, those are sent again.
func (d *Dispatcher) overtaken(id recordID) bool {
	for other := range d.ahead {
		if !other.follows(id) {
			continue
		}
		if !d.link.LastWins {
			return true
		}
		delete(d.ahead, other)
		d.resends[other], d.unsaved = 1, true
	}
	return false
}

func (d *Dispatcher) repeated(records int) {
	if records > 0 {
		d.env.Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Allowed: true, Records: int64(records),
			Text: fmt.Sprintf("they were sent to %s again, after a failure in which it may have stored them", d.peer.Name)})
	}
}

// forget removes the records that the position passes. Those of a deleted topic never are, so the
// size is limited too.
func (d *Dispatcher) forget(batches []*sink.Batch) {
	before := len(d.ahead)
	for _, b := range batches {
		if n := len(b.Records); n > 0 {
			end := recordID{b.Stream, b.Partition, b.Records[n-1].Offset + 1}
			maps.DeleteFunc(d.ahead, func(id recordID, _ bool) bool { return end.follows(id) })
			maps.DeleteFunc(d.resends, func(id recordID, _ int) bool { return end.follows(id) && d.postponed[id] == nil })
		}
	}
	if len(d.ahead) > limits.SinkAheadMax {
		d.repeated(len(d.ahead))
		clear(d.ahead)
	}
	d.unsaved = d.unsaved || len(d.ahead) != before
}

// save stores the records that are ahead of the current batches. Those within them need no write:
// package sink counts a batch that a new task repeats.
func (d *Dispatcher) save(ctx context.Context) error {
	if !d.unsaved || ctx.Err() != nil {
		return nil //nolint:nilerr // an interrupted commit would also fail that of the positions
	}
	ids := slices.Collect(maps.Keys(d.ahead))
	for _, b := range d.batches {
		if n := len(b.Records); n > 0 {
			ids = slices.DeleteFunc(ids, recordID{b.Stream, b.Partition, b.Records[n-1].Offset + 1}.follows)
		}
	}
	var data []byte
	if d.unsaved = false; len(ids) > 0 {
		data, _ = json.Marshal(ids[:min(len(ids), limits.SinkAheadMax)]) // it has only strings and numbers
	}
	return d.env.State.Commit(ctx, task.Change{Put: map[string][]byte{aheadKey: data}})
}

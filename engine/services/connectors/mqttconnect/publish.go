package mqttconnect

import (
	"context"
	"errors"

	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/dispatch"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// publisher sends records to another broker, for an mqtt-sink or an mqtt-bridge. It is not safe for
// concurrent use.
type publisher struct {
	*broker
	dispatcher *dispatch.Dispatcher
	dial       func(context.Context) (*mqttclient.Client, error)
	// borrowed means that the connections of dial have another owner, which closes them.
	borrowed bool
	// encode returns a record's MQTT topic. compose returns its message for the current connection,
	// or nil if there is nothing to send any more.
	encode  func(*sink.Batch, *records.Record) ([]byte, error)
	compose func(dispatch.Item) *mqttclient.Message

	client   *mqttclient.Client
	window   int  // the current limit of unacknowledged messages
	sentQoS0 bool // on this connection
}

// publish completes the items in order, and returns how many are complete. An item that fails in
// the pipeline goes to the dispatcher, which sends it alone: a DISCONNECT does not name its
// message.
func (p *publisher) publish(ctx context.Context, items []dispatch.Item) (done int, err error) {
	for ; done < len(items); done++ {
		if done += p.pipeline(ctx, items[done:]); done == len(items) {
			break
		}
		x := items[done]
		switch x.Data, err = p.encode(x.Batch, x.Record); {
		case ctx.Err() != nil:
			err = ctx.Err()
		case err != nil:
			err = x.Batch.DeadLetter(ctx, p.env, x.Record, err)
		default:
			err = p.dispatcher.Send(ctx, []dispatch.Item{x})
		}
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// pipeline publishes a window of messages at a time, up to the first item that needs other
// handling. It returns how many it has delivered. After a failure the window starts small, so that
// a bad link does not repeat a whole window each time.
func (p *publisher) pipeline(ctx context.Context, items []dispatch.Item) (done int) {
	var receipts []mqttclient.Receipt // of the items from next on
	windowMax, open := int(p.env.Config.Int(inFlightSetting)), p.connected()
	for next := 0; ; next, receipts = next+1, receipts[1:] {
		for open && len(receipts) < p.window && next+len(receipts) < len(items) {
			receipt := p.startInPipeline(ctx, items[next+len(receipts)])
			if open = receipt != nil; open {
				receipts = append(receipts, receipt)
			}
		}
		if len(receipts) == 0 {
			return done
		}
		switch err := receipts[0](ctx); {
		case err != nil:
			r := p.failed(err)
			if p.dispatcher.Attempted(items[next], r); !r.NoResponse && r.Signal == peer.Unexplained {
				p.dispatcher.Suspect(items[next])
			}
			open, p.window = false, 1
		case next == done:
			p.dispatcher.Delivered(items[next])
			done, p.window = done+1, min(p.window+1, windowMax)
		default:
			p.dispatcher.DeliveredAhead(items[next])
		}
	}
}

// startInPipeline returns nil if the item was not sent.
func (p *publisher) startInPipeline(ctx context.Context, x dispatch.Item) (receipt mqttclient.Receipt) {
	var err error
	if x.Data, err = p.encode(x.Batch, x.Record); err == nil && !p.dispatcher.IsAhead(x) && !p.dispatcher.Yields(x.Batch) {
		if receipt, err = p.start(ctx, x); err != nil {
			p.dispatcher.Attempted(x, p.failed(err))
		}
	}
	return receipt
}

// sendAlone implements dispatch.Link.
func (p *publisher) sendAlone(ctx context.Context, items []dispatch.Item, _ dispatch.Attempt) dispatch.Result {
	if err := p.reconnect(ctx); err != nil {
		return dispatch.Result{Signal: peer.Unavailable, Err: err, Delay: reconnectDelayMin}
	}
	receipt, err := p.start(ctx, items[0])
	if err == nil {
		err = receipt(ctx)
	}
	if err != nil {
		return p.failed(err)
	}
	return dispatch.Result{}
}

func (p *publisher) start(ctx context.Context, x dispatch.Item) (mqttclient.Receipt, error) {
	m := p.compose(x)
	if m == nil {
		return func(context.Context) error { return nil }, nil
	}
	p.sentQoS0 = p.sentQoS0 || m.QoS == 0
	return p.client.Publish(ctx, m)
}

// failed returns the result of a message, and ends a connection that has not responded to it.
func (p *publisher) failed(err error) dispatch.Result {
	r := dispatch.Result{Signal: peer.Unexplained, Err: err, NoResponse: true}
	if refusal, ok := errors.AsType[*mqttclient.Refusal](err); ok {
		r.Signal, r.NoResponse = signalOf(refusal.Code), refusal.Disconnected
	}
	if r.NoResponse {
		r.Delay = reconnectDelayMin
		p.client.Abort(err)
	}
	return r
}

func signalOf(code byte) peer.Signal {
	switch {
	case code == mqttclient.TopicInvalid, code == mqttclient.PayloadInvalid:
		return peer.Invalid
	case code == mqttclient.TooLarge:
		return peer.Oversized
	case code <= mqttclient.ImplementationError, code == mqttclient.NotAuthorized:
		return peer.Unexplained
	}
	return peer.Unavailable
}

func (p *publisher) connected() bool { return p.client != nil && p.client.Err() == nil }

// reconnect replaces a connection that has ended.
func (p *publisher) reconnect(ctx context.Context) (err error) {
	if p.connected() {
		return nil
	}
	if p.disconnect(); p.sentQoS0 {
		p.sentQoS0 = false
		p.env.Incident(task.Incident{Code: codeQoS0Gap, Effect: task.Gap,
			Text: "the connection to " + p.Name + " was interrupted after messages with QoS 0; use QoS 1"})
	}
	p.client, err = p.dial(ctx)
	return err
}

func (p *publisher) disconnect() {
	if p.client != nil && !p.borrowed {
		p.client.Close()
	}
	p.client = nil
}

package mqttconnect

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	echoKey = "echo"
	// catchUpTime limits how long new subscriptions wait for the exporter.
	catchUpTime = 10 * time.Second
)

// bridgeLink opens a bridge's connections for its source, and shares them with its other parts.
type bridgeLink struct {
	bridge *bridge
	echoes echoes
	// session belongs to the goroutine of the source.
	session echoSession

	mu      sync.Mutex // protects the fields below; a leaf lock
	current *bridgeConn
	changed chan struct{} // closed when current changes
}

// echoSession describes the session at the remote broker. It is stored under echoKey.
type echoSession struct {
	// Returns means that the subscriptions were made without a way to exclude the bridge's own
	// messages. It is nil before the first connection.
	Returns *bool `json:"returns,omitempty"`
	// Pending is the result of echoes.suspend.
	Pending map[uint64]int `json:"pending,omitempty"`
}

// bridgeConn is one connection of a bridge.
type bridgeConn struct {
	*mqttclient.Client
	returns bool // see bridgeLink.returns
	// subscribing means that new subscriptions wait until the exporter calls caughtUp.
	subscribing atomic.Bool
	caughtUp    func()
	opened      time.Duration // monotonic
	// drained means that the session's backlog has arrived, and current that the bridge's own has
	// been sent. Both belong to the exporter.
	drained, current bool
}

func (l *bridgeLink) init(b *bridge) {
	l.bridge, l.changed = b, make(chan struct{})
	_ = json.Unmarshal(b.env.State.Get(echoKey), &l.session) // the key may be absent
	c := b.env.Config
	if !c.Bool(cleanSetting) {
		b.config.SessionExpiry = c.Duration(expirySetting)
	}
	if c.Has(stateTopicSetting) && !c.Bool(stateLocalSetting) {
		b.config.Will = l.stateMessage(false)
	}
}

func (l *bridgeLink) stateMessage(connected bool) *mqttclient.Message {
	c := l.bridge.env.Config
	m := &mqttclient.Message{Topic: c.String(stateTopicSetting), Payload: []byte("0"), QoS: 1, Retain: c.Bool(retainSetting)}
	if connected {
		m.Payload = []byte("1")
	}
	return m
}

// dial implements source.dial.
func (l *bridgeLink) dial(ctx context.Context) (*mqttclient.Client, error) {
	b := l.bridge
	if err := l.suspend(b.source.writing); err != nil {
		b.env.Fail(err)
	}
	client, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	if !client.SessionPresent || l.session.Returns == nil {
		l.session = echoSession{Returns: new(!client.NoLocal)}
	}
	if b.refusesEchoes && client.Version == mqttclient.V311 && *l.session.Returns {
		b.env.Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Text: "the session at " + b.Name +
			" began without Mosquitto's bridge flag, so messages may return from there; change " + clientIDSetting + " to begin a new one"})
	}
	b.crossings.connected(client)
	l.echoes.resume(l.session.Pending, b.env.Clock.Now().Mono)
	l.session.Pending = nil
	if err := l.save(b.source.writing); err != nil {
		b.env.Fail(err)
	}
	return client, nil
}

// prepare implements source.prepare. Where both brokers have a retained message for a topic, they
// would exchange them. So the local ones go first, and new subscriptions then return those.
func (l *bridgeLink) prepare(ctx context.Context, client *mqttclient.Client, subscribes bool) {
	ready := make(chan struct{})
	c := &bridgeConn{Client: client, returns: l.returns(client), caughtUp: sync.OnceFunc(func() { close(ready) })}
	c.opened = l.bridge.env.Clock.Now().Mono
	c.subscribing.Store(subscribes && l.bridge.topics.twoWay())
	l.publishState(ctx, c, true)
	l.mu.Lock()
	close(l.changed)
	l.current, l.changed = c, make(chan struct{})
	l.mu.Unlock()
	if !c.subscribing.Load() {
		return
	}
	select {
	case <-ready:
	case <-time.After(catchUpTime):
	case <-ctx.Done():
	}
	c.subscribing.Store(false)
}

// returns reports whether the bridge expects the broker to return its messages without a mark. The
// session decides, because a failed attempt with the bridge flag does not change its subscriptions.
func (l *bridgeLink) returns(client *mqttclient.Client) bool {
	return !l.bridge.refusesEchoes && client.Version == mqttclient.V311 && (*l.session.Returns || !l.bridge.tryPrivate)
}

// hasEchoes reports whether the stored session returns messages. The source must not have started.
func (l *bridgeLink) hasEchoes() bool {
	return l.session.Returns != nil && *l.session.Returns && l.bridge.topics.twoWay()
}

// publishState tells the remote broker the bridge's state. As in Mosquitto, it may refuse that.
func (l *bridgeLink) publishState(ctx context.Context, c *bridgeConn, connected bool) mqttclient.Receipt {
	if l.bridge.config.Will == nil {
		return nil
	}
	m := l.stateMessage(connected)
	c.Restrict(m)
	receipt, _ := c.Publish(ctx, m)
	return receipt
}

// await returns a connection that has not ended.
func (l *bridgeLink) await(ctx context.Context) (*bridgeConn, error) {
	for {
		c, changed := l.latest()
		if c != nil && c.Err() == nil {
			return c, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (l *bridgeLink) latest() (*bridgeConn, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current, l.changed
}

// expectEcho announces the echoes of a message that is about to be sent.
func (l *bridgeLink) expectEcho(c *bridgeConn, m *mqttclient.Message) {
	early := c.subscribing.Load()
	returned := c.returns && (!early || c.SessionPresent)
	retained := early && m.Retain && matching(l.bridge.source.subscriptions.selection.Load().added, m.Topic) > 0
	if (!returned && !retained) || !l.bridge.topics.in.match(m.Topic) {
		return
	}
	now := l.bridge.env.Clock.Now().Mono
	if returned {
		l.echoes.expect(echoID{hash: hashOf(m)}, now)
	}
	if retained {
		l.echoes.expectRetained(m, now)
	}
}

// leave replaces the will, which a clean disconnect cancels. The exporter must have stopped.
func (l *bridgeLink) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sendGrace/2)
	defer cancel()
	if c, _ := l.latest(); c != nil && c.Err() == nil {
		if receipt := l.publishState(ctx, c, false); receipt != nil {
			_ = receipt(ctx) // see publishState
		}
	}
}

// suspend stores the outstanding echoes of a connection that has ended, so that they outlast an
// outage or the task.
func (l *bridgeLink) suspend(ctx context.Context) error {
	if pending := l.echoes.suspend(l.bridge.env.Clock.Now().Mono); len(pending) > 0 {
		l.session.Pending = pending
	}
	return l.save(ctx)
}

func (l *bridgeLink) save(ctx context.Context) error {
	data, _ := json.Marshal(l.session) // it has only numbers and booleans
	return l.bridge.env.State.Commit(ctx, task.Change{Put: map[string][]byte{echoKey: data}})
}

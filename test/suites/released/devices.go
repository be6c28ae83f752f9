package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"cairn/test/clients"
	"cairn/test/harness"
	"cairn/test/nodes/boxes"
)

const (
	readingsTopic   = "plant/readings"
	retainedPrefix  = "plant/state/"
	publishInterval = 20 * time.Millisecond
	// mqttRetry is the delay between a client's connection attempts, and mqttTimeout limits a request.
	mqttRetry   = 200 * time.Millisecond
	mqttTimeout = 5 * time.Second
)

// devices are MQTT clients with QoS 1. One publishes numbers all the time. Two have subscribed once,
// with persistent sessions: one reconnects to any node, and the other stays offline until the end.
type devices struct {
	addresses []string
	online    *device
	stop      context.CancelFunc
	running   sync.WaitGroup
	acked     atomic.Int64 // the numbers below this one are acknowledged
	retained  int          // the last round that has left a retained message
}

// device is a client that remembers what it has received.
type device struct {
	mqtt.Client
	received sync.Map // the keys are "TOPIC PAYLOAD"
}

func (d *devices) connect(ctx context.Context, id string, persistent bool) (*device, error) {
	c := &device{}
	options := mqtt.NewClientOptions().SetClientID(id).SetCleanSession(!persistent).SetProtocolVersion(4).
		SetConnectTimeout(mqttTimeout).SetMaxReconnectInterval(mqttRetry).SetAutoReconnect(persistent).
		SetDefaultPublishHandler(func(_ mqtt.Client, m mqtt.Message) { c.received.Store(m.Topic()+" "+string(m.Payload()), true) })
	for _, address := range d.addresses {
		options.AddBroker("tcp://" + address)
	}
	c.Client = mqtt.NewClient(options)
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	return c, clients.Until(ctx, func() error {
		t := c.Connect()
		t.Wait()
		return t.Error()
	})
}

func finished(t mqtt.Token) error {
	if !t.WaitTimeout(mqttTimeout) {
		return errors.New("an MQTT request has timed out")
	}
	return t.Error()
}

func startDevices(ctx context.Context, addresses []string) (*devices, error) {
	d := &devices{addresses: addresses}
	for _, id := range []string{"offline", "online"} {
		c, err := d.connect(ctx, id, true)
		if err == nil {
			err = finished(c.Subscribe(readingsTopic, 1, nil))
		}
		if err != nil {
			return nil, fmt.Errorf("subscribe as %s: %w", id, err)
		}
		if d.online = c; id == "offline" {
			c.Disconnect(uint(mqttTimeout.Milliseconds()))
		}
	}
	ctx, d.stop = context.WithCancel(ctx)
	d.running.Go(func() { d.publish(ctx) })
	return d, nil
}

// publish sends each number until it is acknowledged.
func (d *devices) publish(ctx context.Context) {
	for ctx.Err() == nil {
		c, err := d.connect(ctx, "sensor", false)
		for err == nil && ctx.Err() == nil {
			if err = finished(c.Publish(readingsTopic, 1, false, fmt.Sprint(d.acked.Load()))); err == nil {
				d.acked.Add(1)
			}
			boxes.Pause(ctx, publishInterval)
		}
		c.Disconnect(0)
	}
}

// retain leaves a retained message for a round, and waits until the numbers are acknowledged again.
func (d *devices) retain(ctx context.Context, round int) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	d.retained = round
	before := d.acked.Load()
	return clients.Until(ctx, func() error {
		if d.acked.Load() == before {
			return errors.New("no MQTT message is acknowledged")
		}
		c, err := d.connect(ctx, "controller", false)
		if err != nil {
			return err
		}
		defer c.Disconnect(0)
		return finished(c.Publish(fmt.Sprint(retainedPrefix, round), 1, true, "on"))
	})
}

// verify ends the load. Both sessions must get every acknowledged number without subscribing again,
// and a new client must get every retained message.
func (d *devices) verify(ctx context.Context) error {
	d.stop()
	d.running.Wait()
	var readings, retained []string
	for n := range d.acked.Load() {
		readings = append(readings, fmt.Sprint(readingsTopic, " ", n))
	}
	for round := 1; round <= d.retained; round++ {
		retained = append(retained, fmt.Sprint(retainedPrefix, round, " on"))
	}
	offline, err := d.connect(ctx, "offline", true)
	if err != nil {
		return err
	}
	defer offline.Disconnect(0)
	panel, err := d.connect(ctx, "panel", false)
	if err != nil {
		return err
	}
	defer panel.Disconnect(0)
	return inOrder(
		func() error { return finished(panel.Subscribe(retainedPrefix+"#", 1, nil)) },
		func() error { return panel.await(ctx, "a new subscriber", retained) },
		func() error { return d.online.await(ctx, "the session that stayed online", readings) },
		func() error { return offline.await(ctx, "the session that was offline", readings) },
	)
}

func (c *device) await(ctx context.Context, name string, messages []string) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	return clients.Until(ctx, func() error {
		for _, m := range messages {
			if _, ok := c.received.Load(m); !ok {
				return fmt.Errorf("%s lacks the MQTT message %q, of %d", name, m, len(messages))
			}
		}
		return nil
	})
}

func (d *devices) close() {
	if d != nil {
		d.stop()
		d.running.Wait()
		d.online.Disconnect(0)
	}
}

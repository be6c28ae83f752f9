//go:build console

package console

import (
	"encoding/json"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"cairn/test/harness"
)

// servicesNode is a standalone node with the MQTT server and the schema registry. The members run
// neither, so that tests also see the pages of services that are off.
const servicesNode = members + 2

func init() {
	controls["/services"] = startServices
	controls["/mqtt/subscribe"] = subscribe
	controls["/mqtt/retain"] = retain
}

// startServices starts that node with the usual users, unless it runs.
func startServices(c *cluster, _ []byte) (any, error) {
	if c.Nodes[servicesNode-1].Running() {
		return servicesNode, nil
	}
	if err := c.start(servicesNode); err != nil {
		return nil, err
	}
	return servicesNode, c.createUsers(servicesNode)
}

// device connects a client as alice, with a persistent session. The client does not reconnect.
func (c *cluster) device(id string) (mqtt.Client, error) {
	options := mqtt.NewClientOptions().AddBroker("tcp://" + c.mqtt).SetClientID(id).SetProtocolVersion(4)
	client := mqtt.NewClient(options.SetUsername("alice").SetPassword(harness.Password).SetCleanSession(false).SetAutoReconnect(false))
	c.t.Cleanup(func() { client.Disconnect(0) })
	return client, harness.Wait("the client connects", func() error { return await(client.Connect()) })
}

func await(token mqtt.Token) error {
	return mqtt.WaitTokenTimeout(token, harness.Timeout)
}

func subscribe(c *cluster, body []byte) (any, error) {
	var a struct{ ID, Filter string }
	if err := json.Unmarshal(body, &a); err != nil {
		return nil, err
	}
	client, err := c.device(a.ID)
	if err != nil {
		return nil, err
	}
	return nil, await(client.Subscribe(a.Filter, 1, func(mqtt.Client, mqtt.Message) {}))
}

// retain publishes a retained message to each topic of a list that is not empty.
func retain(c *cluster, body []byte) (any, error) {
	var topics []string
	if err := json.Unmarshal(body, &topics); err != nil {
		return nil, err
	}
	client, err := c.device("gateway")
	if err != nil {
		return nil, err
	}
	var last mqtt.Token // acknowledgements arrive in order
	for _, topic := range topics {
		last = client.Publish(topic, 1, true, "on")
	}
	return nil, await(last)
}

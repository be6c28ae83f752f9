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

// subscribe connects a client as alice, with a persistent session. The client does not reconnect.
func subscribe(c *cluster, body []byte) (any, error) {
	var a struct{ ID, Filter string }
	if err := json.Unmarshal(body, &a); err != nil {
		return nil, err
	}
	options := mqtt.NewClientOptions().AddBroker("tcp://" + c.mqtt).SetClientID(a.ID).SetProtocolVersion(4)
	client := mqtt.NewClient(options.SetUsername("alice").SetPassword(harness.Password).SetCleanSession(false).SetAutoReconnect(false))
	await := func(token mqtt.Token) error {
		token.Wait()
		return token.Error()
	}
	if err := harness.Wait("the client connects", func() error { return await(client.Connect()) }); err != nil {
		return nil, err
	}
	c.t.Cleanup(func() { client.Disconnect(0) })
	return nil, await(client.Subscribe(a.Filter, 1, func(mqtt.Client, mqtt.Message) {}))
}

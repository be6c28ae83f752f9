package mqttconnect_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/eclipse/paho.golang/packets"

	"cairn/engine/services/connect"
)

func TestBridgeReportsRetainedMessagesThatCross(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	t.Parallel()
	// The broker sends a retained value for a one-letter topic before or after each acknowledgement.
	script := map[string]struct{ before, after string }{
		"a=1": {after: "a2"},               // a response
		"b=1": {before: "b1"},              // equal values
		"c=1": {before: "c2", after: "c3"}, // the remote side settles it
		"d=1": {before: "d2"},              // the local side settles it
		"x=1": {before: "x2"},
		"y=1": {before: "y"}, // a deletion
	}
	retained := func(m string) []byte {
		if m == "" {
			return nil
		}
		return append([]byte{0x31, byte(3 + len(m)), 0, 1, m[0], 0}, m[1:]...)
	}
	var sessionPresent byte
	url := serve(t, func(c net.Conn, p packets.Packet) bool {
		switch p := p.(type) {
		case *packets.Connect:
			_, _ = c.Write([]byte{0x20, 3, sessionPresent, 0, 0})
			sessionPresent = 1
		case *packets.Subscribe:
			_, _ = c.Write([]byte{0x90, 4, 0, byte(p.PacketID), 0, 1})
		case *packets.Publish:
			step := script[p.Topic+"="+string(p.Payload)]
			_, _ = c.Write(append(append(retained(step.before), 0x40, 2, 0, byte(p.PacketID)), retained(step.after)...))
		}
		return true
	})
	site := startWithServer(t)
	site.Create("up", "mqtt-bridge", map[string]string{"url": url, "mqtt.topics": `# both 1 l/ ""`})
	awaitConnected(site, "up")
	local := dialDevice(t, site, "#")
	local.publish("l/a=1!", "l/b=1!", "l/c=1!", "l/d=1!")
	local.expect("l/a=2!", "l/b=1!", "l/c=2!", "l/c=3!", "l/d=2!")
	local.publish("l/d=3!", "l/x=1!", "l/y=1!")
	local.expect("l/x=2!", "l/y=!")
	site.Await(1, "up", func(s connect.Status) bool { return len(s.Findings) > 0 })
	setTarget(t, site, "up", connect.Paused) // reports all remaining crossings
	setTarget(t, site, "up", connect.Running)
	if got := awaitConnected(site, "up").Findings; len(got) != 1 || got[0].Code != "mqtt-retained-crossed" || got[0].Records != 2 || !got[0].Bad {
		t.Errorf("the findings are %+v", got)
	}
}

func TestBridgeDoesNotReportRetainedResponses(t *testing.T) {
	t.Parallel()
	site, cloud := startWithServer(t), startWithServer(t)
	local, remote := dialDevice(t, site, "#"), dialDevice(t, cloud, "#")
	site.Create("up", "mqtt-bridge", map[string]string{"url": "mqtt://" + cloud.Address(1, "mqtt"), "mqtt.topics": "0/# both 0, 1/# both 1"})
	awaitConnected(site, "up")
	for i := range 40 {
		local, remote = remote, local
		topic := fmt.Sprint(i/20, "/", i)
		local.publish(topic + "=request!")
		remote.expect(topic + "=request!")
		remote.publish(topic + "=response!")
		local.expect(topic + "=response!")
	}
	setTarget(t, site, "up", connect.Paused) // reports all crossings
	setTarget(t, site, "up", connect.Running)
	if got := awaitConnected(site, "up").Findings; len(got) > 0 {
		t.Errorf("the findings are %+v", got)
	}
}

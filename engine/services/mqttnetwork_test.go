package services_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/node"
	"cairn/engine/services/mqtt/packet"
)

// farSource is the loopback address whose connections a farListener reports as from another machine.
var farSource = net.IPv4(127, 0, 0, 2)

type farListener struct {
	net.Listener
	everywhere bool // it claims to be bound to all interfaces
}

func (l farListener) Addr() net.Addr {
	if l.everywhere {
		return &net.TCPAddr{IP: net.IPv4zero, Port: l.Listener.Addr().(*net.TCPAddr).Port}
	}
	return l.Listener.Addr()
}

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 1} }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil && c.RemoteAddr().(*net.TCPAddr).IP.Equal(farSource) {
		c = farConn{c}
	}
	return c, err
}

// mqttOnNetwork gives a node an MQTT listener for all interfaces, which is really bound to loopback.
func mqttOnNetwork(cfg *node.Config, deps *node.Deps) {
	cfg.MQTT.Listen = []string{":0"}
	listen := deps.Listen
	deps.Listen = func(network, address string) (net.Listener, error) {
		everywhere := address == ":0"
		if everywhere {
			address = "127.0.0.1:0"
		}
		l, err := listen(network, address)
		if err != nil {
			return nil, err
		}
		return farListener{l, everywhere}, nil
	}
}

// trust waits for the cluster's CA, and returns the TLS settings of its clients.
func (c *cluster) trust() *tls.Config {
	roots := x509.NewCertPool()
	eventually(c.t, "the CA", func() bool { return roots.AppendCertsFromPEM(c.owner().released("GET", "/ca.pem", nil).Body) })
	return &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
}

// far returns a client on another machine.
func (h client) far(secure *tls.Config) client {
	h.source, h.tls = farSource, secure
	return h
}

// device is an MQTT 5 connection.
type device struct {
	t *testing.T
	net.Conn
}

// mqtt connects over MQTT instead of HTTP. The reason is Unspecified if the node sends no CONNACK.
func (h client) mqtt() (device, packet.Reason) {
	t := h.c.t
	t.Helper()
	port := h.c.node(h.node).Addresses()["mqtt"].(*net.TCPAddr).Port
	conn := must(h.dial(t.Context(), "tcp", fmt.Sprint("127.0.0.1:", port)))(t)
	t.Cleanup(func() { conn.Close() })
	d := device{t, conn}
	if h.tls != nil {
		d.Conn = tls.Client(conn, h.tls)
	}
	connect := packet.Connect{Version: packet.V5, Clean: true, User: h.user, Password: h.password, HasUser: h.user != "", HasPassword: h.user != ""}
	if f := d.exchange(packet.AppendConnect(nil, &connect)); f.Type == packet.CONNACK {
		return d, packet.Reason(f.Body[1])
	}
	return d, packet.Unspecified
}

func (h client) wantMQTT(want packet.Reason) device {
	h.c.t.Helper()
	d, reason := h.mqtt()
	if reason != want {
		h.c.t.Fatalf("the MQTT login of %q from %v to node %d: %v, want %v", h.user, h.source, h.node, reason, want)
	}
	return d
}

// exchange returns the next packet, or the zero frame if the connection has ended.
func (d device) exchange(request []byte) packet.Frame {
	d.SetDeadline(time.Now().Add(timeout))
	_, err := d.Write(request)
	for data := []byte{}; err == nil; {
		var next [1]byte
		_, err = io.ReadFull(d, next[:])
		data = append(data, next[0])
		if f, size, invalid := packet.Split(data); err == nil && invalid == nil && size <= len(data) {
			return f
		}
	}
	return packet.Frame{}
}

// wantRights checks whether the device may publish to a topic, and subscribe below it.
func (d device) wantRights(topic string, want bool) {
	d.t.Helper()
	ack := must(packet.ParseAck(d.exchange(packet.AppendPublish(nil, packet.V5, &packet.Publish{Topic: topic, QoS: 1, ID: 1})), packet.V5))(d.t)
	granted := d.exchange(packet.AppendSubscribe(nil, packet.V5, &packet.Subscribe{ID: 2, Filters: []packet.Filter{{Filter: topic + "/set"}}})).Body
	if subscribed := packet.Reason(granted[len(granted)-1]); ack.Reason.Failed() == want || subscribed.Failed() == want {
		d.t.Fatalf("on %s, publishing gives %v and subscribing %v; want the rights: %t", topic, ack.Reason, subscribed, want)
	}
}

func awaitMQTT(h client) {
	eventually(h.c.t, "the MQTT server", func() bool { return h.do("GET", "/mqtt", nil).Status == 200 })
}

func TestMQTTClientsOnOtherMachinesNeedTLSALoginAndAnACL(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
		mqttOnNetwork(cfg, deps)
		cfg.GenerateCredentials = true
		cfg.Kafka.Listen, cfg.Anonymous = ":0", []string{"http", "kafka"} // the routes for messages need Kafka too
	}})
	owner, secure := c.owner(), c.trust()
	awaitMQTT(owner)
	eventually(t, "the generated admin", func() bool { return owner.do("GET", "/users/admin", nil).Status == 200 })
	admin := c.as("admin")
	admin.password = fetchJSON[v1.InitialPassword](owner, "GET", "/initial-password", nil).Password
	admin.far(secure).wantMQTT(packet.Success).wantRights("a", true)
	admin.far(nil).wantMQTT(packet.Unspecified)
	c.as("admin").far(secure).wantMQTT(packet.BadCredentials)
	c.anonymous().far(secure).wantMQTT(packet.NotAuthorized)
	c.as("admin").wantMQTT(packet.Success).wantRights("a", true) // loopback ignores the wrong password

	owner.do("POST", "/mqtt/messages", retainedMessage("a", "secret")).want(204)
	anonymous := c.anonymous().far(nil)
	anonymous.do("GET", "/mqtt", nil).want(200)
	for _, r := range []*result{
		anonymous.do("POST", "/mqtt/messages", retainedMessage("a", "forged")), anonymous.do("GET", "/mqtt/retained", nil), anonymous.do("GET", "/mqtt/tail", nil),
	} {
		if body := string(r.want(403).Body); !strings.Contains(body, "MQTT refuses") {
			t.Errorf("the refusal is %s", body)
		}
	}
	anonymous.do("POST", "/mqtt/acls", allowMQTT("*", "#")).want(403)

	c.createUser("bob", "", false)
	bob := c.as("bob").far(secure)
	sensor := bob.wantMQTT(packet.Success)
	sensor.wantRights("a", false)
	c.as("bob").wantMQTT(packet.Success).wantRights("a", true)
	bob.do("POST", "/mqtt/messages", retainedMessage("a", "forged")).want(403)
	if body := string(bob.do("GET", "/mqtt/retained", nil).want(200).Body); strings.Contains(body, "secret") {
		t.Errorf("a user without an ACL reads %s", body)
	}
	acls := allowMQTT("bob", "b/#", "b/#")
	acls.ACLs[0].Operation = "write"
	if !fetchJSON[v1.MQTTACLs](owner, "POST", "/mqtt/acls", acls).Enforced {
		t.Error("the ACLs do not count as enforced")
	}
	sensor.wantRights("b", true)
	bob.do("POST", "/mqtt/messages", retainedMessage("b", "own")).want(204)

	owner.do("PUT", "/security/policy", fields{"no_acls": true, "force": true}).want(200)
	sensor.wantRights("a", true)
	owner.do("DELETE", "/security/policy", nil).want(200)
	sensor.wantRights("a", false)

	owner.do("POST", "/mqtt/import/users", v1.MQTTImportUsers{Users: []v1.MQTTImportUser{{Name: "admin", Hash: mosquittoHash}}}).want(204)
	admin.far(secure).wantMQTT(packet.BadCredentials)
}

// Whichever node is the hub, one of the others differs from it.
func TestTheMQTTRuleIsThatOfTheClientsNode(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	c := newCluster(t, clusterOptions{Nodes: 3, Users: true, Configure: func(id int, cfg *node.Config, deps *node.Deps) {
		mqttOnNetwork(cfg, deps)
		if id == 1 {
			cfg.Anonymous = []string{"mqtt"}
		}
	}})
	secure := c.trust()
	for _, id := range c.machines.IDs() {
		eventually(t, "the rule of the client's node", func() bool { // the hub may still move
			d, reason := c.as("bob").on(id).far(secure).mqtt()
			ack, err := packet.ParseAck(d.exchange(packet.AppendPublish(nil, packet.V5, &packet.Publish{Topic: "a", QoS: 1, ID: 1})), packet.V5)
			if reason != packet.Success || err != nil {
				return false
			}
			if denied := ack.Reason == packet.NotAuthorized; denied == (id == 1) {
				t.Fatalf("node %d responds with %v", id, ack.Reason)
			}
			return true
		})
	}
}

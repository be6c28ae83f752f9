package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/eclipse/paho.golang/paho"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/engine/auth/policy"
)

// accessCaller is one kind of client.
type accessCaller struct {
	from           net.IP
	tls            *tls.Config // nil for plaintext
	user, password string
	// hasACL and admin are the user's rights.
	hasACL, admin bool
}

// accessProbe tries one thing that a port protects. Each refusal is a response or a disconnect, so no
// probe depends on a timeout.
type accessProbe struct {
	title, protocol string
	// acl means that ACLs decide about the operation, and admin that it is for admins.
	acl, admin bool
	succeeds   func(context.Context, *networkNode, accessCaller) bool
}

var accessProbes = []accessProbe{
	{title: "Kafka", protocol: policy.Kafka, acl: true, succeeds: describesTopic},
	{title: "ZooKeeper", protocol: policy.ZooKeeper, succeeds: readsZnode},
	{title: "MQTT", protocol: policy.MQTT, acl: true, succeeds: publishes},
	{title: "Schema registry", protocol: policy.SchemaRegistry, acl: true, succeeds: gets(policy.SchemaRegistry, "/config/readings-value?defaultToGlobal=true")},
	{title: "HTTP: topics", protocol: policy.HTTP, acl: true, succeeds: gets(policy.HTTP, "/api/v1/topics/readings")},
	{title: "HTTP: administration", protocol: policy.HTTP, admin: true, succeeds: gets(policy.HTTP, "/api/v1/users")},
}

func describesTopic(ctx context.Context, n *networkNode, c accessCaller) bool {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dial(ctx, policy.Kafka, c) }
	opts := []kgo.Opt{kgo.SeedBrokers("node"), kgo.Dialer(dial), kgo.RequestRetries(0), kgo.DisableClientMetrics()}
	if c.user != "" {
		opts = append(opts, kgo.SASL(scram.Auth{User: c.user, Pass: c.password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return false
	}
	defer client.Close()
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: new("readings")}}
	response, err := q.RequestWith(ctx, client.SeedBrokers()[0])
	return err == nil && response.Topics[0].ErrorCode == 0
}

// readsZnode opens a session and tests whether the root exists. A user logs in with SASL PLAIN, which
// needs TLS.
func readsZnode(ctx context.Context, n *networkNode, c accessCaller) bool {
	conn, err := n.dial(ctx, policy.ZooKeeper, c)
	if err != nil {
		return false
	}
	defer conn.Close()
	frame := func(b []byte) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...) }
	exchange := func(request []byte) []byte {
		var length [4]byte
		conn.SetDeadline(time.Now().Add(time.Minute))
		conn.Write(frame(request))
		if _, err := io.ReadFull(conn, length[:]); err != nil {
			return nil
		}
		response := make([]byte, min(binary.BigEndian.Uint32(length[:]), 1<<10))
		io.ReadFull(conn, response)
		return response
	}
	const opExists, opSASL = 3, 102
	succeeds := func(op byte, body []byte) bool {
		response := exchange(append([]byte{0, 0, 0, 1, 0, 0, 0, op}, body...))
		return len(response) >= 16 && binary.BigEndian.Uint32(response[12:]) == 0
	}
	var connect [24]byte
	binary.BigEndian.PutUint32(connect[12:], 10_000)
	if exchange(slices.Concat(connect[:], frame(make([]byte, 16)))) == nil {
		return false
	}
	if c.user != "" && c.tls != nil {
		succeeds(opSASL, frame(nil)) // asks for the challenge
		succeeds(opSASL, frame([]byte("\x00"+c.user+"\x00"+c.password)))
	}
	return succeeds(opExists, append(frame([]byte("/")), 0))
}

func publishes(ctx context.Context, n *networkNode, c accessCaller) bool {
	conn, err := n.dial(ctx, policy.MQTT, c)
	if err != nil {
		return false
	}
	defer conn.Close()
	client := paho.NewClient(paho.ClientConfig{Conn: conn, PacketTimeout: time.Minute})
	connect := paho.Connect{
		CleanStart: true,
		Username:   c.user, UsernameFlag: c.user != "", Password: []byte(c.password), PasswordFlag: c.user != "",
	}
	if _, err := client.Connect(ctx, &connect); err != nil {
		return false
	}
	_, err = client.Publish(ctx, &paho.Publish{Topic: "readings", QoS: 1})
	return err == nil
}

func gets(protocol, path string) func(context.Context, *networkNode, accessCaller) bool {
	return func(ctx context.Context, n *networkNode, c accessCaller) bool {
		return n.status(ctx, protocol, path, c, nil) == http.StatusOK
	}
}

// status returns the status of a GET request, or 0 if there is no response.
func (n *networkNode) status(ctx context.Context, protocol, path string, c accessCaller, edit func(*http.Request)) int {
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if c.user != "" {
		r.SetBasicAuth(c.user, c.password)
	}
	if edit != nil {
		edit(r)
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dial(ctx, protocol, c) }
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

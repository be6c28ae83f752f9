// Package mqttconnect has the connector types mqtt-source, mqtt-sink and mqtt-bridge. Without a
// URL, the first two use the cluster's own MQTT server (builtin.go). With one, they are clients of
// another broker, and both deliver at least once with QoS 1. A bridge combines them (bridge.go).
//
// The source acknowledges a message only when its record is durable. Until then the broker keeps the
// message in a persistent session, so the source needs no position. The sink advances its position
// only when the broker has acknowledged a message, so it needs no session.
//
// Run owns the connection, and its goroutines end before it returns.
package mqttconnect

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	sourceType = "mqtt-source"
	sinkType   = "mqtt-sink"
	bridgeType = "mqtt-bridge"
)

const (
	urlSetting       = "url"
	versionSetting   = "mqtt.version"
	qosSetting       = "mqtt.qos"
	keepAliveSetting = "mqtt.keep.alive"
	clientIDSetting  = "client.id"
	usernameSetting  = "username"
	passwordSetting  = "password"
)

// The record headers for the parts of a message.
const (
	retainHeader          = "mqtt.retain"
	contentTypeHeader     = "mqtt.content.type"
	responseTopicHeader   = "mqtt.response.topic"
	correlationDataHeader = "mqtt.correlation.data"
	// sourceHeader marks a record that an mqtt-source has written. Its value is the Kafka topic.
	sourceHeader = "cairn.mqtt.source"
	// sinkHeader is a user property that names a sink or a bridge which the message has passed, or
	// where the message came from (origins.go).
	sinkHeader = "cairn.mqtt.sink"
)

// reconnectDelayMin keeps two clients with the same ID from displacing each other in a tight loop.
const reconnectDelayMin = 500 * time.Millisecond

func brokerSettings() []settings.Setting {
	return append([]settings.Setting{
		{Name: urlSetting, Destination: true, Doc: "The broker: mqtt://HOST[:1883], or mqtts://HOST[:8883] for TLS. The default is the built-in MQTT server.", Check: func(text string) error {
			_, err := parseURL(text)
			return err
		}},
		{Name: versionSetting, Default: "auto", OneOf: []string{"auto", "3.1.1", "5"}, Doc: "The protocol version. With auto, it is 5 unless the broker refuses that."},
		{Name: qosSetting, Default: "1", OneOf: []string{"0", "1"}, Doc: "The quality of service: 1 for at least once, or 0, which can lose messages."},
		{Name: keepAliveSetting, Kind: settings.Duration, Default: "60s", Min: int64(2 * time.Second), Max: int64(18 * time.Hour), Doc: "The time between pings on an idle connection."},
		{Name: clientIDSetting, Check: checkString, Doc: "The client identifier, which must be unique at the broker. The default consists of the cluster's ID and the connector's name, and survives a restore."},
		{Name: usernameSetting, Check: checkString, Doc: "The user at the broker."},
		{Name: passwordSetting, Secret: true, Doc: "The user's password."},
	}, outbound.ProxySettings()...)
}

func checkString(text string) error {
	if !mqttclient.IsString(text) {
		return errors.New("the value is too long, or contains a control character")
	}
	return nil
}

// parseURL also accepts the schemes of Paho and Mosquitto. The result has a port, and the scheme mqtt
// or mqtts.
func parseURL(text string) (*url.URL, error) {
	switch scheme, rest, _ := strings.Cut(strings.TrimSpace(text), "://"); strings.ToLower(scheme) {
	case "tcp":
		text = "mqtt://" + rest
	case "ssl", "tls":
		text = "mqtts://" + rest
	}
	return outbound.ParseServer(text, map[string]string{"mqtt": "1883", "mqtts": "8883"})
}

func validateBroker(c settings.Config) error {
	if !c.Has(urlSetting) {
		return nil
	}
	errs := []error{outbound.ValidateTLS(c), outbound.ValidateProxy(c)}
	u, _ := parseURL(c.String(urlSetting)) // the setting's Check has accepted it
	if setting := outbound.UsesTLSSettings(c); setting != "" && u.Scheme != "mqtts" {
		errs = append(errs, settings.Invalid(setting, "this setting needs a URL that begins with mqtts://"))
	}
	if c.Has(passwordSetting) && !c.Has(usernameSetting) {
		errs = append(errs, settings.Invalid(usernameSetting, "a password needs a user"))
	}
	return errors.Join(errs...)
}

func qosOf(c settings.Config) byte { return c.String(qosSetting)[0] - '0' }

// broker opens a connector's connections.
type broker struct {
	*peer.Peer
	env    *task.Env
	url    *url.URL
	config mqttclient.Config
	// tryPrivate means that config.Bridge is also tried with MQTT 3.1.1.
	tryPrivate bool
	// refusesEchoes means that MQTT 3.1.1 is never used without config.Bridge.
	refusesEchoes bool
}

func newBroker(env *task.Env) (*broker, error) {
	c := env.Config
	u, err := parseURL(c.String(urlSetting))
	if err != nil {
		return nil, err
	}
	const clusterIDBytes = 8
	cluster := env.Origin[:min(len(env.Origin), clusterIDBytes)]
	b := &broker{Peer: peer.New(env, u), env: env, url: u, config: mqttclient.Config{
		ClientID: cmp.Or(c.String(clientIDSetting), "cairn-"+cluster+"-"+env.Name),
		Username: c.String(usernameSetting), Password: c.String(passwordSetting), KeepAlive: c.Duration(keepAliveSetting),
		PacketBytesMax: env.MemoryBytes / 2, WindowMessages: limits.MQTTInFlightMax, WindowBytes: env.MemoryBytes / 4,
		Sent: peer.Sent,
	}}
	if env.Spool != nil {
		b.config.Spool = env.Spool.Create
	}
	if settings.Find(c.Settings(), tryPrivateSetting) != nil {
		b.config.Bridge, b.tryPrivate, b.refusesEchoes = true, c.Bool(tryPrivateSetting), refusesEchoes(c)
	}
	return b, nil
}

// connect returns a new connection in the best version that the settings and the broker allow.
func (b *broker) connect(ctx context.Context) (*mqttclient.Client, error) {
	config, wanted := b.config, b.env.Config.String(versionSetting)
	if wanted != "3.1.1" {
		config.Version = mqttclient.V5
		if client, _, err := b.connectWith(ctx, config); wanted == "5" || !errors.Is(err, mqttclient.ErrVersion) {
			return client, err
		}
	}
	if b.refusesEchoes && !b.tryPrivate {
		return nil, errors.New("without MQTT 5 and Mosquitto's bridge flag, " + echoRemedy)
	}
	config.Version, config.Bridge = mqttclient.V311, b.tryPrivate
	client, reached, err := b.connectWith(ctx, config)
	switch {
	case err == nil || !reached || !config.Bridge:
		return client, err
	case b.refusesEchoes: // brokers refuse the flag with any code, or with none
		return nil, fmt.Errorf("%w; if the cause is Mosquitto's bridge flag: without it, %s", err, echoRemedy)
	}
	config.Bridge = false
	client, _, err = b.connectWith(ctx, config)
	return client, err
}

func (b *broker) connectWith(ctx context.Context, config mqttclient.Config) (_ *mqttclient.Client, reached bool, _ error) {
	conn, err := b.open(ctx)
	if err != nil {
		return nil, false, err
	}
	client, err := mqttclient.Connect(ctx, conn, config)
	return client, true, err
}

func (b *broker) open(ctx context.Context) (net.Conn, error) {
	conn, err := b.Dial(ctx, "tcp", b.url.Host)
	if err != nil || b.url.Scheme != "mqtts" {
		return conn, err
	}
	secure, err := b.handshake(ctx, conn)
	if err != nil {
		_ = conn.Close() // the handshake's error matters
		return nil, err
	}
	return secure, nil
}

func (b *broker) handshake(ctx context.Context, conn net.Conn) (net.Conn, error) {
	config, err := b.env.Remote().ClientTLS()
	if err != nil {
		return nil, err
	}
	config.ServerName = b.url.Hostname()
	ctx, cancel := context.WithTimeout(ctx, outbound.DialTimeout)
	defer cancel()
	secure := tls.Client(conn, config)
	return secure, secure.HandshakeContext(ctx)
}

package mqttconnect

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	tryPrivateSetting = "mqtt.try.private"
	matchSetting      = "mqtt.match.echoes"
	cleanSetting      = "mqtt.clean.session"
	stateTopicSetting = "mqtt.state.topic"
	stateLocalSetting = "mqtt.state.local.only"
)

// sendGrace is how long a stopping bridge waits for the acknowledgements of the remote broker.
const sendGrace = time.Second

// Bridge returns the connector type mqtt-bridge.
func Bridge(b Builtin) *task.Type {
	connection := slices.DeleteFunc(brokerSettings(), func(s settings.Setting) bool { return s.Name == qosSetting })
	remote := settings.Find(connection, urlSetting)
	remote.Required, remote.Doc = true, "The remote broker: mqtt://HOST[:1883], or mqtts://HOST[:8883] for TLS."
	return &task.Type{
		Name: bridgeType, Doc: "Exchanges messages between the built-in MQTT server and another broker.", Direction: task.Source, Live: true, Placement: task.Once,
		Settings: slices.Concat([]settings.Setting{
			{Name: filtersSetting, Required: true, Check: checkBridgeTopics, Doc: "The topics as in Mosquitto, separated by commas or line breaks: `" +
				"PATTERN [DIRECTION [QOS [LOCAL-PREFIX [REMOTE-PREFIX]]]]`. The direction is in, out or both. The defaults are out and QoS 1."},
			{Name: retainSetting, Kind: settings.Bool, Default: "true", Doc: "Whether messages keep their retain flag on the way to the remote broker."},
			{Name: tryPrivateSetting, Kind: settings.Bool, Default: "true", Doc: "Whether to try Mosquitto's bridge flag with MQTT 3.1.1. Turn it off for a broker that accepts the flag and ignores it."},
			{Name: matchSetting, Kind: settings.Bool, Default: "false", Doc: "Whether topics may be bridged in both directions with a broker that supports neither MQTT 5 nor Mosquitto's bridge flag. " +
				"Such a broker echoes the bridge's messages, so the bridge discards one identical message for each that it sends. That can discard another client's identical message."},
			{Name: cleanSetting, Kind: settings.Bool, Default: "false", Doc: "Whether the remote broker discards the session, and so queues nothing, while the bridge is disconnected."},
			{Name: stateTopicSetting, Check: mqttclient.CheckTopic, Doc: "An MQTT topic on both brokers, whose retained message is 1 while the bridge is connected, and otherwise 0."},
			{Name: stateLocalSetting, Kind: settings.Bool, Default: "false", Doc: "Whether only the built-in server gets the messages of " + stateTopicSetting + "."},
		}, sessionSettings(), sendSettings(), connection, outbound.ClientTLSSettings()),
		Validate: validateBridge, Admit: b.admitBridge, Test: b.testBridge, Run: b.runBridge, RenewsDefaults: filtersSetting,
		Queued: b.queued(bridgeFeed), Abandons: abandons(bridgeFeed),
	}
}

func checkBridgeTopics(text string) error {
	_, err := parseBridgeTopics(text, lineQoS)
	return err
}

func topicsOf(c settings.Config) bridgeTopics {
	t, _ := parseBridgeTopics(c.String(filtersSetting), lineQoS) // the setting's Check has accepted it
	return t
}

// runningTopics is like topicsOf, with the QoS that applies to a task.
func runningTopics(env *task.Env) bridgeTopics {
	if !env.FormerDefaults {
		return topicsOf(env.Config)
	}
	t, _ := parseBridgeTopics(env.Config.String(filtersSetting), formerLineQoS)
	return t
}

// echoRemedy completes a sentence about a broker that would return a bridge's messages.
const echoRemedy = "the broker returns the bridge's own messages; use MQTT 5, use different topics for the two directions, or set " + matchSetting + "=true"

// refusesEchoes reports whether a bridge needs a broker that withholds the bridge's own messages.
func refusesEchoes(c settings.Config) bool { return !c.Bool(matchSetting) && topicsOf(c).twoWay() }

func validateBridge(c settings.Config) error {
	faults := settings.Faults{validateBroker(c)}
	faults.Refuse(c.Bool(cleanSetting) && c.Has(expirySetting), expirySetting, "a clean session ends with its connection, so remove this or "+cleanSetting)
	faults.Refuse(c.String(versionSetting) == "3.1.1" && !c.Bool(tryPrivateSetting) && refusesEchoes(c), tryPrivateSetting, "without this flag, "+echoRemedy)
	faults.Refuse(c.Bool(stateLocalSetting) && !c.Has(stateTopicSetting), stateLocalSetting, "this setting needs "+stateTopicSetting)
	faults.Refuse(isServerTopic(c.String(stateTopicSetting)), stateTopicSetting, "the topic belongs to the server; use "+bridgeStatePrefix+"NAME/state, or a topic without $")
	return errors.Join(faults...)
}

func (b Builtin) admitBridge(context.Context, settings.Config, []task.Peer) error {
	if !b.Server.InUse() {
		return settings.Invalid(task.TypeSetting, "a bridge needs %s, which is off; --mqtt-listen turns it on", builtinName)
	}
	return nil
}

func (b Builtin) testBridge(ctx context.Context, env *task.Env) []task.Check {
	return append([]task.Check{b.check(ctx)}, test(ctx, env, env.Config.Duration(expirySetting), remoteFilters(env.Config))...)
}

// bridge is a running mqtt-bridge. It is a source and a sink on one connection, with the built-in
// server in place of Kafka topics:
//
//   - The source keeps the connection and the subscriptions. Its destination is the importer, so it
//     acknowledges a message once the built-in server has committed it.
//   - The exporter reads a subscription at the built-in server, which is the queue during an
//     outage, and sends with the sink's publisher.
//
// Neither passes on what the other has delivered. The exporter knows such messages by their client
// ID. The remote broker withholds them if it can (bridgelink.go), and otherwise echoes.go applies.
type bridge struct {
	*broker
	topics bridgeTopics
	// id is the bridge's client ID at the built-in server, and its value of sinkHeader.
	id       string
	link     bridgeLink
	source   *source
	importer *importer
	exporter *exporter

	crossings crossings
}

func (b Builtin) runBridge(ctx context.Context, env *task.Env) error {
	remote, err := newBroker(env)
	if err != nil {
		return err
	}
	br := &bridge{broker: remote, topics: runningTopics(env), id: sinkID(env)}
	br.link.init(br)
	br.importer, br.exporter = newImporter(br, b.Server), newExporter(br, b.Server)
	br.source = newSource(remote, br.importer, builtinName)
	br.source.dial, br.source.prepare = br.link.dial, br.link.prepare
	env.OnReport(br.report)
	if len(br.topics.out) == 0 {
		var stored exportState
		_ = json.Unmarshal(env.State.Get(exportKey), &stored) // the key may be absent
		stop := b.dropFormerFeed(ctx, env, stored.Position)
		defer stop()
	}
	// This precedes the source's start, which removes the mark of a restore.
	if err := br.exporter.open(ctx); err != nil {
		return err
	}
	return br.run(ctx)
}

// run stops the exporter first, because that needs the source's connection to finish.
func (b *bridge) run(ctx context.Context) error {
	receiving, stopReceiving := context.WithCancel(context.WithoutCancel(ctx))
	defer stopReceiving()
	importing, stopImporting := outlive(receiving, stopGrace)
	defer stopImporting()
	var source, helpers sync.WaitGroup
	b.env.Go(&helpers, func() { b.importer.run(importing) })
	b.env.Go(&helpers, func() { b.importer.announceState(receiving) })
	b.env.Go(&helpers, func() { b.exporter.measureBacklog(receiving) })
	b.env.Go(&helpers, func() { b.watchCrossings(receiving) })
	b.env.Go(&source, func() {
		if err := b.source.run(receiving); receiving.Err() == nil {
			b.env.Fail(err)
		}
	})
	err := b.exporter.run(ctx)
	b.link.leave(importing)
	stopReceiving()
	source.Wait()
	b.reportCrossings(0) // the next task does not know them
	err = errors.Join(err, b.link.suspend(importing))
	stopImporting()
	helpers.Wait()
	return err
}

func (b *bridge) report() task.Report {
	report, details := b.source.report()
	details["sent_messages"], details["received_messages"] = b.exporter.sent.Load(), b.importer.received.Load()
	details["discarded_echoes"] = b.importer.discarded.Load()
	for _, o := range []*obstacle{&b.importer.obstacle, &b.exporter.obstacle} {
		if local, _ := o.report(); local.Findings != nil {
			report.Summary, report.Findings = local.Summary, append(report.Findings, local.Findings...)
			break
		}
	}
	return report
}

// passed reports whether a message has left this bridge before, and has returned by any route.
func (b *bridge) passed(m *mqttclient.Message) bool {
	return slices.Contains(m.Properties, mqttclient.Property{Name: sinkHeader, Value: b.id})
}

// remoteFilters returns the subscriptions of a source or a bridge at its broker.
func remoteFilters(c settings.Config) []string {
	switch s := settings.Find(c.Settings(), filtersSetting); {
	case s == nil:
		return nil
	case s.Kind == settings.List:
		return c.List(filtersSetting)
	}
	return topicsOf(c).in.filters()
}

// subscriptionQoS returns the QoS of each subscription of a connector.
func subscriptionQoS(env *task.Env) func(filter string) byte {
	if settings.Find(env.Config.Settings(), qosSetting) == nil {
		return runningTopics(env).in.qosOf
	}
	return func(string) byte { return qosOf(env.Config) }
}

// bridgeHasFeed reports whether a bridge with these topics sends anything. In doubt, it does.
func bridgeHasFeed(text string) bool {
	t, err := parseBridgeTopics(text, lineQoS)
	return err != nil || len(t.out) > 0
}

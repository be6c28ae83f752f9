package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"cairn/platform/loopback"
	"cairn/test/nodes/box"
)

// jobsPerRound is how many jobs a round produces and consumes. As many again stay in the queue.
const jobsPerRound = 5

const siteFile = `[site]
name = "shop7"

[topic.jobs]
partitions = 1
retention.ms = "30d"

[topic.readings]
partitions = 1

[schema.declared-value]
schema = '"string"'
compatibility = "FULL"

[notification.chat]
url = %q
delay = "1h"

[[mqtt_acl]]
user = "pump"
operations = ["write"]
filter = "plant/#"
`

// shop is a cluster that uses the services of the fourth release.
type shop struct {
	*suite
	home       string
	nodes      nodes
	builds     []string // the binary that each node runs
	mqtt       []string
	registries []string
	webhook    *httptest.Server
	notified   atomic.Int64
	devices    *devices

	rounds      int
	exported    string // the release's export of the site file
	releasedRun int    // a backup run that the release has made after the first round
	schemas     Facts  // the registry's response for each version
}

// checkServices has the release set up MQTT, a share group, schemas, a site file, a notification
// target and a backup series. It then changes the nodes' builds while MQTT clients are at work.
func (s *suite) checkServices(ctx context.Context) error {
	p := &shop{suite: s, home: filepath.Join(s.dir, "services"), schemas: Facts{}}
	p.webhook = httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { p.notified.Add(1) }))
	defer p.webhook.Close()
	defer func() { p.devices.close(); p.nodes.Kill() }()
	how, roll := "a rolling upgrade", p.roll
	if !s.atLeast(previousRelease) {
		how, roll = "a full stop", func(context.Context) error { return nil }
	}
	s.scenario("MQTT, share groups, schemas, the site file, notifications and backups continue through "+how,
		func() error { return p.start(ctx) },
		func() error { return roll(ctx) },
		func() error { return p.restartAll(ctx) },
		func() error { return p.round(ctx, 2) },
		func() error { return p.devices.verify(ctx) },
		func() error { return p.verifySeries(ctx) },
	)
	return nil
}

// addServices gives a node listeners for MQTT and the schema registry, and returns their addresses.
func addServices(node *box.Node) (mqtt, registry string, err error) {
	mqtt, mqttErr := loopback.Address()
	registry, err = loopback.Address()
	node.AddFlags("--mqtt-listen", mqtt, "--schema-registry-listen", registry)
	return mqtt, registry, errors.Join(mqttErr, err)
}

func (p *shop) start(ctx context.Context) (err error) {
	if p.nodes, err = box.Join("", p.home, 3, "env", "CAIRN_CONFIG="+filepath.Join(p.home, "cairn.toml")); err != nil {
		return err
	}
	for _, node := range p.nodes {
		mqtt, registry, err := addServices(node)
		if err != nil {
			return err
		}
		p.mqtt, p.registries, p.builds = append(p.mqtt, mqtt), append(p.registries, registry), append(p.builds, p.old)
	}
	return inOrder(
		func() error { return p.configureSeries(ctx) },
		func() error { return p.write("site.toml", fmt.Sprintf(siteFile, p.webhook.URL)) },
		func() error { return p.nodes.Start(ctx, p.old) },
		func() error { _, err := p.await(ctx, 0, "apply", "site.toml"); return err },
		func() (err error) { p.exported, err = p.cli(ctx, 0, "export"); return err },
		func() error {
			_, err := p.await(ctx, 0, "group", "reset", "workers", "--share", "--topic", "jobs", "--to", "start")
			return err
		},
		func() error { return produceNumbers(ctx, p.nodes, "jobs", 0, jobsPerRound) },
		func() (err error) { p.devices, err = startDevices(ctx, p.mqtt); return err },
		func() error { return p.round(ctx, 0) },
		func() (err error) { p.releasedRun, err = p.awaitNewRun(ctx); return err },
	)
}

// roll upgrades the nodes one by one, and downgrades one of them in between.
func (p *shop) roll(ctx context.Context) error {
	return inOrder(
		func() error { return p.replace(ctx, 0, p.new, false) },
		func() error { return p.replace(ctx, 1, p.new, true) },
		func() error { return p.replace(ctx, 0, p.old, false) },
		func() error { return p.replace(ctx, 0, p.new, false) },
		func() error { return p.replace(ctx, 2, p.new, false) },
	)
}

// restartAll kills all nodes, and starts them with the new build.
func (p *shop) restartAll(ctx context.Context) error {
	p.nodes.Kill()
	for i := range p.builds {
		p.builds[i] = p.new
	}
	return p.nodes.Start(ctx, p.new)
}

func (p *shop) replace(ctx context.Context, i int, binary string, kill bool) error {
	p.builds[i] = binary
	err := inOrder(
		func() error { return p.nodes.Replace(ctx, i, binary, kill) },
		func() error { return awaitInSync(ctx, p.nodes) },
		func() error { return p.round(ctx, i) },
	)
	if err != nil {
		return fmt.Errorf("round %d, after node %d has started %s: %w", p.rounds, i+1, filepath.Base(binary), err)
	}
	return nil
}

// round uses each service through one node, and checks what the earlier rounds have left.
func (p *shop) round(ctx context.Context, node int) error {
	p.rounds++
	return inOrder(
		func() error { return p.devices.retain(ctx, p.rounds) },
		func() error { return p.work(ctx, node) },
		func() error { return p.evolve(ctx, node) },
		func() error { return p.compareSite(ctx, node) },
		func() error { return p.notify(ctx, node) },
	)
}

// work adds jobs, and takes the oldest. An accepted job must not return, and none may be skipped.
func (p *shop) work(ctx context.Context, node int) error {
	from := p.rounds * jobsPerRound
	if err := produceNumbers(ctx, p.nodes, "jobs", from, from+jobsPerRound); err != nil {
		return err
	}
	var want strings.Builder
	for _, job := range numbers(from-jobsPerRound, from) {
		fmt.Fprintln(&want, job.ID)
	}
	got, err := p.cli(ctx, node, "consume", "jobs", "--share", "workers", "--max", fmt.Sprint(jobsPerRound))
	if err == nil && got != want.String() {
		err = fmt.Errorf("the share group delivers %q, want %q", got, want.String())
	}
	return err
}

// evolve registers a further version of a schema, and produces a record with it. All versions must
// keep their IDs, and all records must be decoded.
func (p *shop) evolve(ctx context.Context, node int) error {
	var fields []string
	var want strings.Builder
	for i := range p.rounds {
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":"int","default":%d}`, i, i))
		fmt.Fprintln(&want, reading(i+1))
	}
	err := inOrder(
		func() error {
			return p.write("reading.avsc", `{"type":"record","name":"Reading","fields":[`+strings.Join(fields, ",")+`]}`)
		},
		func() error {
			_, err := p.await(ctx, node, "schema", "create", "readings-value", "reading.avsc")
			return err
		},
		func() error {
			_, err := p.cli(ctx, node, "produce", "readings", reading(p.rounds), "--schema", "readings-value")
			return err
		},
	)
	if err != nil {
		return err
	}
	now := Facts{}
	for version := 1; version <= p.rounds; version++ {
		route := fmt.Sprint("/subjects/readings-value/versions/", version)
		status, _, text, err := get(ctx, "http://"+p.registries[node]+route)
		if err != nil || status != "200 OK" {
			return errors.Join(err, fmt.Errorf("GET %s: %s %s", route, status, text))
		}
		now[route] = text
	}
	if lost := p.schemas.Lost(now); len(lost) > 0 {
		return errors.New(strings.Join(lost, "\n"))
	}
	p.schemas = now
	got, err := p.cli(ctx, node, "consume", "readings", "--decode", "--to-end")
	if err == nil && got != want.String() {
		err = fmt.Errorf("the records are decoded as %q, want %q", got, want.String())
	}
	return err
}

// reading returns the record for a version of the schema.
func reading(version int) string {
	var fields []string
	for i := range version {
		fields = append(fields, fmt.Sprintf(`"f%d":%d`, i, version))
	}
	return "{" + strings.Join(fields, ",") + "}"
}

// compareSite checks that the cluster still matches the site file, and exports all that it did.
func (p *shop) compareSite(ctx context.Context, node int) error {
	if _, err := p.await(ctx, node, "diff", "site.toml"); err != nil {
		return err
	}
	now, err := p.await(ctx, node, "export")
	for line := range strings.Lines(p.exported) {
		if err == nil && !strings.HasPrefix(line, "#") && !strings.Contains(now, line) {
			err = fmt.Errorf("the export has lost the line %q", line)
		}
	}
	return err
}

func (p *shop) notify(ctx context.Context, node int) error {
	before := p.notified.Load()
	_, err := p.await(ctx, node, "notify", "test", "chat")
	if err == nil && p.notified.Load() == before {
		err = errors.New("the test message has not reached the notification target")
	}
	return err
}

func (p *shop) write(name, text string) error {
	return os.WriteFile(filepath.Join(p.home, name), []byte(text), 0o644)
}

// cli runs a command of a node's own build through the node's Unix socket.
func (p *shop) cli(ctx context.Context, node int, args ...string) (string, error) {
	return runOn(ctx, p.builds[node], p.home, p.nodes[node], args...)
}

// await is like cli, with the retries of awaitOn.
func (p *shop) await(ctx context.Context, node int, args ...string) (string, error) {
	return awaitOn(ctx, p.builds[node], p.home, p.nodes[node], args...)
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/clients"
	"cairn/test/nodes/boxes"
)

const (
	shortUpgrades = 1
	longUpgrades  = 10
	loadBetween   = 2 * time.Second // of load before each change, and after the last
	wholeMax      = 60 * time.Second
)

// upgradeCases are what is upgraded: nodes of a cluster, and servers that a zoo.cfg sets up.
var upgradeCases = []struct {
	name string
	make func(dir string, count int) (site, error)
}{{"nodes", newNodes}, {"servers of a zoo.cfg", newEnsemble}}

// checkUpgrades upgrades three nodes one by one, in a random order. In every other case they are
// killed instead of stopped. The long form does it again and again.
func (s *suite) checkUpgrades(ctx context.Context) error {
	rounds := shortUpgrades
	if s.long {
		rounds = longUpgrades
	}
	for round := range rounds {
		for i, c := range upgradeCases {
			began, order, kill, how := time.Now(), rand.Perm(boxes.Count), (round+i)%2 == 1, "stopped"
			if kill {
				how = "killed"
			}
			at, err := c.make(filepath.Join(s.dir, fmt.Sprintf("upgrade-%d-%d", round, i)), boxes.Count)
			if err != nil {
				return err
			}
			faults, err := s.upgrade(ctx, at, order, kill)
			at.Kill()
			if err != nil {
				faults = append(faults, err.Error())
			}
			s.outcome(fmt.Sprintf("three %s are upgraded under load, %s in the order %v", c.name, how, order), began, faults)
		}
	}
	return nil
}

// upgrade returns what clients have noticed.
func (s *suite) upgrade(ctx context.Context, at site, order []int, kill bool) ([]string, error) {
	if err := at.Start(ctx, s.old); err != nil {
		return nil, err
	}
	l, err := clients.Start(ctx, at.Kafka(), at.ZooKeeper())
	if err != nil {
		return nil, err
	}
	defer l.Close()
	boxes.Pause(ctx, loadBetween)
	for step, node := range order {
		if err := at.Replace(ctx, node, s.new, kill); err != nil {
			return l.Faults(), err
		}
		if err := l.Whole(ctx); err != nil {
			return l.Faults(), fmt.Errorf("after node %d is upgraded: %w", node+1, err)
		}
		if err := s.content(ctx, at, node); err != nil {
			return l.Faults(), fmt.Errorf("after node %d is upgraded: %w", node+1, err)
		}
		if err := mixed(ctx, at, l, step); err != nil {
			return l.Faults(), fmt.Errorf("with %d nodes upgraded: %w", step+1, err)
		}
		boxes.Pause(ctx, loadBetween)
	}
	var data []string
	if all, ok := at.(nodes); ok {
		if err := invite(ctx, s.new, all); err != nil {
			return l.Faults(), err
		}
		if err := errors.Join(l.Whole(ctx), mixed(ctx, at, l, len(order))); err != nil {
			return l.Faults(), fmt.Errorf("once the nodes talk under TLS alone: %w", err)
		}
		boxes.Pause(ctx, loadBetween)
		for _, one := range all {
			data = append(data, one.Data())
		}
	}
	err = l.Judge(ctx, data)
	return l.Faults(), err
}

// invite has the nodes talk by their keys alone from now on.
func invite(ctx context.Context, binary string, all nodes) error {
	ctx, cancel := context.WithTimeout(ctx, wholeMax)
	defer cancel()
	out, err := exec.CommandContext(ctx, binary, "cluster", "invite", "--http", all[0].HTTP, "--address", "127.0.0.1").CombinedOutput()
	if err != nil {
		return fmt.Errorf("cairn cluster invite: %w\n%s", err, out)
	}
	return nil
}

// content waits until `cairn doctor` of the new build finds nothing wrong with a node: that is when
// the next one may be upgraded. A sink that is killed, or that a release stops, reports possible
// repeats for a week. The cases count the real ones at the destination.
func (s *suite) content(ctx context.Context, at site, i int) error {
	all, ok := at.(nodes)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, wholeMax)
	defer cancel()
	return clients.Until(ctx, func() error {
		out, err := exec.CommandContext(ctx, s.new, "doctor", "--json", "--http", all[i].HTTP, "--bootstrap", all[i].Kafka).Output()
		if len(out) == 0 {
			return errors.Join(errors.New("cairn doctor has printed nothing"), err)
		}
		for line := range bytes.Lines(out) {
			var f struct{ Grade, Code, Text string }
			if err := json.Unmarshal(line, &f); err != nil {
				return fmt.Errorf("cairn doctor has printed %q: %w", line, err)
			}
			if f.Grade == "bad" && f.Code != "delivery-repeated" {
				return fmt.Errorf("cairn doctor: %s: %s", f.Code, f.Text)
			}
		}
		return nil
	})
}

// mixed has the cluster change something while its nodes have different builds, and looks at it
// through each of them.
func mixed(ctx context.Context, at site, l *clients.Clients, step int) error {
	path := fmt.Sprintf("/mixed-%d", step)
	if _, err := l.Session.Conn.Create(path, []byte(path), 0, zk.WorldACL(zk.PermAll)); err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	for _, server := range at.ZooKeeper() {
		if err := sees(server, path); err != nil {
			return err
		}
	}
	if l.Admin == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaMax)
	defer cancel()
	// Whichever build is the controller must store a broker setting.
	altered, err := l.Admin.Client.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "cairn.flash.life.years", Value: new(fmt.Sprint(5 + step))}})
	if err == nil {
		err = altered[0].Err
	}
	if err != nil {
		return fmt.Errorf("set a target life: %w", err)
	}
	topic := path[1:]
	if err := createTopic(ctx, l.Admin.Client, topic, 3, map[string]string{"retention.ms": "-1"}); err != nil {
		return err
	}
	var sent []*kgo.Record
	for p := range int32(3) {
		sent = append(sent, &kgo.Record{Topic: topic, Partition: p, Value: []byte(topic)})
	}
	if err := produce(ctx, at.Kafka(), kgo.ZstdCompression(), sent); err != nil {
		return fmt.Errorf("produce to %s: %w", topic, err)
	}
	for i, seed := range at.Kafka() {
		count := 0
		err := withKafka(ctx, []string{seed}, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
			return readTopics(ctx, admin, []string{seed}, []string{topic}, func(*kgo.Record) { count++ })
		})
		if err != nil || count != len(sent) {
			return fmt.Errorf("%d of %d records of %s are there through node %d, error %v", count, len(sent), topic, i+1, err) //nolint:errorlint // it may be nil
		}
	}
	return nil
}

// sees makes sure that a znode is there through one server.
func sees(server, path string) error {
	c, err := connect([]string{server})
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Sync(path)
	if err == nil {
		_, _, err = c.Get(path)
	}
	if err != nil {
		return fmt.Errorf("%s through %s: %w", path, server, err)
	}
	return nil
}

package backup

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/backup/archive"
)

type values = map[string]string

func TestTopicsAreFitted(t *testing.T) {
	usual := retentionOf(settings.NewBroker(settings.NewStatic(nil, nil), nil, nil), nil)
	for name, c := range map[string]struct {
		topic       archive.Topic
		nodes       int
		static      values
		keepExpired bool
		replicas    int
		auto        bool
		settings    values
	}{
		"unchanged":         {topic: archive.Topic{ReplicationFactor: 2, Settings: values{minInSync: "2"}, Retention: usual}, nodes: 3, replicas: 2, settings: values{minInSync: "2"}},
		"fewer nodes":       {topic: archive.Topic{ReplicationFactor: 3, Settings: values{minInSync: "2"}}, nodes: 1, replicas: 1, settings: values{minInSync: "1"}},
		"automatic, grows":  {topic: archive.Topic{ReplicationFactor: 1, AutoReplication: true}, nodes: 5, replicas: 3, auto: true},
		"automatic, falls":  {topic: archive.Topic{ReplicationFactor: 3, AutoReplication: true}, nodes: 1, replicas: 1, auto: true},
		"defaults too high": {topic: archive.Topic{ReplicationFactor: 3, AutoReplication: true}, nodes: 2, static: values{"default.replication.factor": "3", minInSync: "3"}, replicas: 2, settings: values{minInSync: "2"}},
		"throttles":         {topic: archive.Topic{ReplicationFactor: 1, Settings: values{"leader.replication.throttled.replicas": "0:7"}}, nodes: 1, replicas: 1},
		"shorter retention": {topic: archive.Topic{ReplicationFactor: 1, Retention: usual}, nodes: 1, static: values{"log.retention.hours": "1"}, replicas: 1, settings: values{"retention.ms": "604800000"}},
		"another codec":     {topic: archive.Topic{ReplicationFactor: 1, Retention: values{"compression.type": "producer"}}, nodes: 1, static: values{"compression.type": "gzip"}, replicas: 1, settings: values{"compression.type": "producer"}},
		"keep expired":      {topic: archive.Topic{ReplicationFactor: 1, Settings: values{"retention.ms": "5"}, Retention: usual}, nodes: 1, keepExpired: true, replicas: 1, settings: values{"retention.ms": "-1"}},
	} {
		cluster := target{nodes: c.nodes, settings: settings.NewBroker(settings.NewStatic(nil, c.static), nil, nil), keepExpired: c.keepExpired}
		got := cluster.fit(&c.topic)
		if got.replicas != c.replicas || got.auto != c.auto || !maps.Equal(got.settings, c.settings) {
			t.Errorf("%s: %+v", name, got)
		}
		if err := cluster.settings.ValidateTopic(got.whileLoading()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestARestoreChoosesNoPartitioner(t *testing.T) {
	for saved, want := range map[string]string{"": "any", "murmur2": "murmur2"} {
		f := fittedTopic{partitions: 3, settings: values{"cairn.append": "conditional", settings.KeyPartitioner: saved}}
		if got := f.whileLoading()[settings.KeyPartitioner]; got != want {
			t.Errorf("a topic with %q is created with %q, want %q", saved, got, want)
		}
	}
}

func TestBrokerDefaultsAreFitted(t *testing.T) {
	got, notes := fitBrokerDefaults(values{"a": "old", "b": "old", minInSync: "1"}, values{"a": "new", minInSync: "2"}, 1)
	if want := (values{"a": "new", "b": "old", minInSync: "1"}); !maps.Equal(got, want) || len(notes) != 1 {
		t.Errorf("got %v with notes %q, want %v", got, notes, want)
	}
}

func TestPlanSkipsShareGroupWithConsumerGroupName(t *testing.T) {
	both, queue := archive.GroupOffsets{Group: []byte("both")}, archive.GroupOffsets{Group: []byte("queue")}
	m := &archive.Manifest{Offsets: []archive.GroupOffsets{both}, Shares: []archive.GroupOffsets{both, both, queue, queue}}
	p, err := makePlan(m, catalog.Empty(catalog.Base{}), false)
	if err != nil {
		t.Fatal(err)
	}
	if len(p.shares) != 2 || string(p.shares[0].Group) != "queue" || string(p.shares[1].Group) != "queue" {
		t.Errorf("got %+v, want the two parts of group queue", p.shares)
	}
	if len(p.notes) != 1 || !strings.HasPrefix(p.notes[0], `share group "both" was not restored`) {
		t.Errorf("got the notes %q", p.notes)
	}
}

func TestPlanWarnsAboutFleetOrders(t *testing.T) {
	for name, want := range map[string]bool{"_fleet.orders.shop7": true, "_fleet.status.shop7": false} {
		m := &archive.Manifest{Topics: []archive.Topic{{Name: name, ReplicationFactor: 1}}}
		p, err := makePlan(m, catalog.Empty(catalog.Base{}), false)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(strings.Join(p.notes, " "), "cairn fleet sync") != want {
			t.Errorf("topic %s has the notes %q", name, p.notes)
		}
	}
}

func TestPlanRefusesUnknownSettings(t *testing.T) {
	m := &archive.Manifest{Topics: []archive.Topic{{ReplicationFactor: 1, Settings: values{"unknown": "1"}}}}
	if _, err := makePlan(m, catalog.Empty(catalog.Base{}), false); err == nil || !strings.Contains(err.Error(), "rejects the settings") {
		t.Errorf("got %v", err)
	}
}

func TestPlanSaysWhenRecordsExpire(t *testing.T) {
	topic := func(name string, end int64, set values) archive.Topic {
		return archive.Topic{Name: name, ReplicationFactor: 1, Settings: set, Partitions: []archive.Range{{End: end}}}
	}
	m := &archive.Manifest{Topics: []archive.Topic{
		topic("week", 1, nil), topic("empty", 0, nil), topic("day", 1, values{"retention.ms": "86400000"}),
		topic("forever", 1, values{"retention.ms": "-1"}), topic("keys", 1, values{"cleanup.policy": "compact"}),
	}}
	const advice = "; to keep them longer, raise retention.ms"
	for keepExpired, want := range map[bool][]string{
		false: {
			"topic day: this cluster keeps each record for 1 day after copying it, and deletes the first ones at 2027-03-02T12:00:00Z" + advice,
			"topic week: this cluster keeps each record for 7 days after copying it, and deletes the first ones at 2027-03-08T12:00:00Z" + advice,
			"topics forever, keys: the records have no time limit",
		},
		true: {"topics week, day, forever, keys: the records have no time limit"},
	} {
		p, err := makePlan(m, catalog.Empty(catalog.Base{}), keepExpired)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.expiryNotes(m, time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

package feature

import (
	"errors"
	"testing"
)

var (
	of3a362fa  = ParseRecord([]byte("security-policy"))
	of4e93a59a = ParseRecord([]byte("security-policy,share-groups,mqtt,schemas"))
)

// Older releases compare records with literal strings, so a correction must reproduce those.
func TestRecordsOfReleases(t *testing.T) {
	one := [2]int16{0, 1}
	for want, levels := range map[string]map[string][2]int16{
		"":                {"transaction.version": {0, 2}},
		"security-policy": {"cairn.events": one, "cairn.mqtt": {0, 0}},
		"security-policy,share-groups,mqtt,schemas": {"cairn.events": one, "cairn.mqtt": one, "cairn.schemas": one, "share.version": {0, 2}},
	} {
		r := Record{Exists: true, Features: OfBroker(levels)}
		if got := string(r.Encode()); got != want || ParseRecord(r.Encode()) != r {
			t.Errorf("%v is recorded as %q, want %q", levels, got, want)
		}
	}
}

func TestThisReleaseAnnouncesAndRecordsAllFeatures(t *testing.T) {
	levels := map[string][2]int16{}
	for name := range Advertised() {
		levels[name] = [2]int16{0, 1}
	}
	own := Record{Exists: true, Features: All(), Build: "1.0+g1, with=signs"}
	if got := ParseRecord(append(own.Encode(), ",of-a-later-release"...)); got != own || OfBroker(levels) != All() {
		t.Errorf("the record is read as %+v, and the registration as %b; want %+v", got, OfBroker(levels), own)
	}
}

func TestRequire(t *testing.T) {
	const policies = 3
	all := func(r Reason) [policies]Reason { return [policies]Reason{r, r, r} }
	for name, c := range map[string]struct {
		node    Node
		feature Feature
		want    [policies]Reason // for AllNodes, KnownNodes and OnlineNodes
	}{
		"upgraded":                        {Node{Online: true, Running: All(), Record: of3a362fa}, MQTT, all(0)},
		"downgraded":                      {Node{Online: true, Running: of3a362fa.Features, Record: of4e93a59a}, MQTT, all(Older)},
		"on trial":                        {Node{Online: true, Running: All(), Trial: true, Record: of3a362fa}, MQTT, all(OnTrial)},
		"on trial, without a record":      {Node{Online: true, Running: All(), Trial: true}, MQTT, all(OnTrial)},
		"on trial, supported before":      {Node{Online: true, Running: All(), Trial: true, Record: of4e93a59a}, MQTT, all(0)},
		"on trial, safe to roll back":     {Node{Online: true, Running: All(), Trial: true, Record: of3a362fa}, ShareGroups, all(0)},
		"offline":                         {Node{Record: of4e93a59a}, MQTT, all(0)},
		"offline and older":               {Node{Record: of3a362fa}, MQTT, [policies]Reason{OfflineOlder, OfflineOlder}},
		"offline, with an empty record":   {Node{Record: ParseRecord(nil)}, Secrets, [policies]Reason{OfflineOlder, OfflineOlder}},
		"never started":                   {Node{}, MQTT, [policies]Reason{OfflineUnknown}},
		"a probe shows support":           {Node{Online: true}.Probed(Fleet, true), Fleet, all(0)},
		"a probe contradicts the records": {Node{Online: true, Running: All(), Record: of4e93a59a}.Probed(Fleet, false), Fleet, all(Older)},
	} {
		c.node.ID = 2
		nodes := Nodes{{ID: 1, Online: true, Running: All()}, c.node}
		for policy, want := range c.want {
			err := nodes.Require(c.feature, OfflinePolicy(policy))
			got, _ := errors.AsType[*Error](err)
			if (want == 0) != (err == nil) || (got != nil && *got != Error{2, want}) {
				t.Errorf("%s, policy %d: %v, want reason %d", name, policy, err, want)
			}
		}
	}
	if err := (Nodes{}).Require(MQTT, OnlineNodes); !errors.Is(err, ErrStarting) {
		t.Errorf("without members: %v", err)
	}
}

func FuzzParseRecord(f *testing.F) {
	f.Add([]byte("security-policy,mqtt,build=1.0%2Bg1"))
	f.Add([]byte(",,build=%zz,schemas"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := ParseRecord(data)
		if again := ParseRecord(r.Encode()); again.Features != r.Features || (r.Features != 0 && again != r) {
			t.Errorf("%q is read as %+v, and then as %+v", data, r, again)
		}
	})
}

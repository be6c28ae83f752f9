package feature

import (
	"errors"
	"strings"
	"testing"
)

// later stands for a feature that release b0ad1b00 lacks.
var later = add(entry{record: []string{"later"}, broker: []string{"cairn.later"}})

// recordOfFloor is what b0ad1b00 writes, and what it requires of other nodes.
const recordOfFloor = "security-policy,share-groups,mqtt,schemas,local-trims,log-comparison,step-durations,mqtt-bridge," +
	"chat-formats,mqtt-import,share-progress,step-zones-subjects,orders,held-replicas,suspension,step-keys,orders-2"

func TestFloorHasEveryNameOfItsRelease(t *testing.T) {
	if got := string(Record{Features: Of(Floor)}.Encode()); got != recordOfFloor {
		t.Errorf("the floor is recorded as %q", got)
	}
	if got := ParseRecord([]byte(recordOfFloor)).Features; got != Of(Floor) {
		t.Errorf("the record of b0ad1b00 has the features %b", got)
	}
	of5dc0186c, _, _ := strings.Cut(recordOfFloor, ",held-replicas")
	if got := ParseRecord([]byte(of5dc0186c)).Features; got != 0 {
		t.Errorf("the record of an older release has the features %b", got)
	}
}

func TestThisReleaseAnnouncesAndRecordsAllFeatures(t *testing.T) {
	levels := map[string][2]int16{}
	for _, name := range Advertised() {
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
	floor := Record{Exists: true, Features: Of(Floor)}
	current := Record{Exists: true, Features: All()}
	for name, c := range map[string]struct {
		node Node
		want [policies]Reason // for AllNodes, KnownNodes and OnlineNodes
	}{
		"upgraded":                      {Node{Online: true, Running: All(), Record: floor}, all(0)},
		"downgraded":                    {Node{Online: true, Running: floor.Features, Record: current}, all(Older)},
		"on trial":                      {Node{Online: true, Running: All(), Trial: true, Record: floor}, all(OnTrial)},
		"on trial, without a record":    {Node{Online: true, Running: All(), Trial: true}, all(OnTrial)},
		"on trial, supported before":    {Node{Online: true, Running: All(), Trial: true, Record: current}, all(0)},
		"offline":                       {Node{Record: current}, all(0)},
		"offline and older":             {Node{Record: floor}, [policies]Reason{OfflineOlder, OfflineOlder}},
		"offline, with an empty record": {Node{Record: ParseRecord(nil)}, [policies]Reason{OfflineOlder, OfflineOlder}},
		"never started":                 {Node{}, [policies]Reason{OfflineUnknown}},
	} {
		c.node.ID = 2
		nodes := Nodes{{ID: 1, Online: true, Running: All()}, c.node}
		for policy, want := range c.want {
			err := nodes.Require(later, OfflinePolicy(policy))
			got, _ := errors.AsType[*Error](err)
			if (want == 0) != (err == nil) || (got != nil && *got != Error{2, want}) {
				t.Errorf("%s, policy %d: %v, want reason %d", name, policy, err, want)
			}
		}
	}
	if err := (Nodes{}).Require(later, OnlineNodes); !errors.Is(err, ErrStarting) {
		t.Errorf("without members: %v", err)
	}
}

func FuzzParseRecord(f *testing.F) {
	f.Add([]byte(recordOfFloor + ",build=1.0%2Bg1"))
	f.Add([]byte(",,build=%zz,schemas"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := ParseRecord(data)
		if again := ParseRecord(r.Encode()); again.Features != r.Features || (r.Features != 0 && again != r) {
			t.Errorf("%q is read as %+v, and then as %+v", data, r, again)
		}
	})
}

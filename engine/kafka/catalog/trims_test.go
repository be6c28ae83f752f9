package catalog

import (
	"reflect"
	"testing"
	"time"
)

func FuzzTrims(f *testing.F) {
	f.Add(EncodeTrims(&Trims{
		Replicas: map[PartitionID]Trimmed{{UUID{1}, 0}: {}, {UUID{1}, 7}: {From: 3, To: 9, Capacity: 1 << 40, Refill: true}},
		Deleted:  EarlyDeletions{Offsets: 6, Lost: 1, Topics: []string{"t"}, LastMs: 5},
	}))
	f.Add([]byte(`{"topics":{"AQAAAAAAAAAAAAAAAAAAAA":[{"p":0,"from":2,"to":1}]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := decodeTrims(data)
		if err != nil {
			return
		}
		again, err := decodeTrims(EncodeTrims(got))
		if err != nil || !reflect.DeepEqual(got.Replicas, again.Replicas) || got.Deleted.Lost != again.Deleted.Lost {
			t.Fatalf("%+v becomes %+v: %v", got, again, err)
		}
		for _, r := range got.Replicas {
			if r.From < 0 || r.To < r.From {
				t.Fatalf("accepted %+v", r)
			}
		}
	})
}

func TestEarlyDeletionsExpireAfterSevenDays(t *testing.T) {
	at := time.UnixMilli(1_800_000_000_000)
	d := EarlyDeletions{Offsets: 1, LastMs: at.UnixMilli()}
	if !d.At(at.Add(EarlyDeletionsAgeMax-time.Second)).Any() || !d.At(time.Time{}).Any() || d.At(at.Add(EarlyDeletionsAgeMax)).Any() {
		t.Error("wrong expiry")
	}
}

func TestAgreedRetention(t *testing.T) {
	short, long, endless := Retention{Ms: 1, Bytes: 1}, Retention{Ms: 9, Bytes: 9}, Retention{Ms: -1, Bytes: -1, Keep: true}
	for _, c := range []struct {
		own    Retention
		others []Retention
		want   Retention
	}{
		{short, nil, short},
		{short, []Retention{long}, long},
		{short, []Retention{long, long}, long},
		{short, []Retention{endless, endless}, endless},
		{short, []Retention{short, endless}, short},
		{long, []Retention{short, short}, long},
	} {
		if got := c.own.Agreed(c.others); got != c.want {
			t.Errorf("%+v with %+v applies %+v, want %+v", c.own, c.others, got, c.want)
		}
	}
}

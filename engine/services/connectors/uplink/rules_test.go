package uplink

import (
	"bytes"
	"maps"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task/tasktest"
)

func parse(extra map[string]string) (settings.Config, error) {
	values := map[string]string{"bootstrap.servers": "center:9092", "topics": "sensors", "site": "shop7"}
	maps.Copy(values, extra)
	return Uplink().Parse(values, false)
}

func TestWrongSettingsAreRefusedByName(t *testing.T) {
	for text, want := range map[string]string{
		"site=": "site", "site=shop 7": "site", "bootstrap.servers=center": "bootstrap.servers", "bootstrap.servers=SSL://center:9093": "bootstrap.servers",
		"topics=.*": "topics", "topics=a|b": "topics", "topics=__consumer_offsets": "topics", "topics.priority=[a-z]*": "topics.priority",
		"topic.template={host}.{topic}": "topic.template", "topics=" + strings.Repeat("x", 249): "topic.template", "max.bytes.per.second=0": "max.bytes.per.second",
		"sasl.username=u": "security.protocol", "security.protocol=SASL_SSL": "sasl.mechanism", "sasl.password=p": "sasl.password",
		"security.protocol=SASL_SSL;sasl.mechanism=PLAIN;sasl.username=u": "sasl.password", "ssl.endpoint.identification.algorithm=none": "security.protocol",
		"ssl.truststore.location=/etc/ca.pem": "ssl.truststore.location", "sasl.oauthbearer.token.endpoint.url" + "=https://u:p@login/token": "sasl.oauthbearer.token.endpoint.url",
	} {
		extra := map[string]string{}
		for pair := range strings.SplitSeq(text, ";") {
			key, value, _ := strings.Cut(pair, "=")
			extra[key] = value
		}
		if _, err := parse(extra); len(settings.SettingErrors(err)) != 1 || settings.SettingErrors(err)[0].Setting != want {
			t.Errorf("%.50s: %v", text, err)
		}
	}
}

func TestPatterns(t *testing.T) {
	c, err := parse(map[string]string{"topics": "*s, a.?, _own*, -x*", "topics.exclude": "secrets"})
	if err != nil {
		t.Fatal(err)
	}
	sel, err := newSelection(c)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"s": true, "sensors": true, "a.1": true, "_own": true, "-x": true,
		"sensor": false, "ab1": false, "a.12": false, "secrets": false, "_schemas": false, "_dead_letters": false, "__consumer_offsets": false,
	} {
		if sel.matcher.Matches(name) != want {
			t.Errorf("%s is selected: %v", name, !want)
		}
	}
}

func TestRequestsSettleAtTenSecondsOfTheLink(t *testing.T) {
	for _, perSecond := range []int{100, 2000, 30_000, 140_000, 10_000_000} {
		size := requestBytesFirst
		for range 10 {
			size = resize(size, size, 600*time.Millisecond+time.Duration(size)*time.Second/time.Duration(perSecond))
		}
		if want := min(max(perSecond*94/10, requestBytesMin), requestBytesMax); size < want*95/100 || size > want*105/100 {
			t.Errorf("at %d bytes a second, a request has %d bytes, want %d", perSecond, size, want)
		}
		if small := resize(size, size/100, time.Minute); small != size {
			t.Errorf("a delayed small request changes the size from %d to %d", size, small)
		}
	}
}

func TestStatedWindow(t *testing.T) {
	const now, minute = 1_800_000_000_000, 60_000
	kafka := "Timestamp 5 of message with offset 0 is out of range. The timestamp should be within "
	for message, want := range map[string]window{
		kafka + "[-9223370236854775807, 1800003600000]":                              {-noBound + minute, now + hourMilli, now},
		kafka + "[-9223370236854775807, 1700003600000]":                              {-noBound + minute, 1_700_003_600_000, 1_700_000_000_000},
		kafka + "[1900000000000, -9223370236854775809]":                              {1_900_000_060_000, noBound, 1_900_003_660_000},
		"accepts timestamps from 2027-01-14 08:00:00 UTC to 2027-01-15 09:00:00 UTC": {now - 24*hourMilli + minute, now + hourMilli, now},
		"accepts timestamps up to 2027-01-15 09:00:00 UTC":                           {-noBound + minute, now + hourMilli, now},
		kafka + "[9, 3]": {}, "invalid timestamp": {},
	} {
		if got, ok := statedWindow(message, now); ok != (want != window{}) || ok && got != want {
			t.Errorf("%s: %+v, %v", message, got, ok)
		}
	}
}

func TestStateWritesOnlyWhatHasChangedAndLoadsAgain(t *testing.T) {
	store, st := &tasktest.State{}, &state{topics: map[string]*topic{"t": {name: "t", target: "s.t", id: [16]byte{1}, targetID: [16]byte{2}}}}
	st.topics["t"].grow(1000, 7)
	st.touch(st.topics["t"].streams...)
	if _, err := st.commit(t.Context(), store, st.totals); err != nil {
		t.Fatal(err)
	}
	s := st.topics["t"].streams[700]
	s.partition, s.piece = 3, &piece{from: s.At, to: s.At.Advance(math.MaxInt64, 4, 9), count: 8, skipped: 1}
	s.written, s.overlap.end, s.topic.merge.before = 10, 20, 500
	s.flight = delivery.Resume(delivery.Plan{
		Destination: s.destination(), Producer: delivery.Producer{ID: 1 << 60, Epoch: 2}, Sequence: 5, Count: 8, End: 11, MaxTimestamp: 12, Exclusive: true,
	})
	st.touch(s)
	if written, err := st.commit(t.Context(), store, st.totals); err != nil || written > 1200 {
		t.Errorf("one plan takes %d bytes: %v", written, err)
	}
	loaded, err := loadState(store)
	if err != nil || !reflect.DeepEqual(loaded.topics, st.topics) {
		t.Errorf("the state loads differently: %v", err)
	}
}

// Release 3a362fa has written these values.
func TestReleasedStateLoadsAndKeepsItsRows(t *testing.T) {
	const released = `{"id":"Tp5VdUo4R3eIV2RQPGPAjw==","target":"s.t","target_id":"QuBzrYkFR9O1Hr66pGgCCA==",` +
		`"rows":[[293,0,293,0,326,0,326,0,0,293,33,293,1798457163575,1],[337,0,337,1],[337,0,337,2]]}`
	st := &state{topics: map[string]*topic{}}
	if err := st.loadChunk("topic/t/0", []byte(released)); err != nil {
		t.Fatal(err)
	}
	streams := st.topics["t"].streams
	if streams[0].flight.Count != 33 || streams[0].piece.skipped != 0 || streams[1].At.Offset != 337 || streams[1].written != unknownOffset {
		t.Errorf("the streams are %+v and %+v", *streams[0], *streams[1])
	}
	st.touch(streams...)
	if changed, _ := st.topics["t"].changes(false); string(changed["topic/t/0"][:len(released)-1])+"}" != released {
		t.Errorf("the chunk is written as %s", changed)
	}
}

// Whatever a source sends, a piece moves forward, accounts for its records, and can be built again.
func FuzzPiece(f *testing.F) {
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		options := batch.NewOptions()
		options.Codec = codec
		b := batch.NewBuilder(options)
		b.Append(5, nil, bytes.Repeat([]byte("v"), 300))
		b.Append(2e12, []byte("k"), nil, batch.HeaderField{Key: pathHeader, Value: []byte("t center")})
		b.Append(2e12, nil, make([]byte, 5000))
		b.Append(2e12, nil, nil, batch.HeaderField{Key: pathHeader, Value: []byte("t other")})
		data, _ := b.Build(nil)
		f.Add(data)
	}
	b := &builder{recordBytesMax: 1024}
	f.Fuzz(func(t *testing.T, data []byte) {
		h, err := batch.Parse(data)
		if err != nil || h.Size() > len(data) {
			return
		}
		data = bytes.Clone(data[:h.Size()])
		batch.StampMaxTimestamp(data, h.MaxTimestamp) // corrects the CRC
		if data, err = committed(data, nil); err != nil {
			t.Fatal(err)
		}
		build := func(from reader.Position, q quota) *piece {
			b.start(from, q, newRoute("t", "s.t", "edge", "center", true), openWindow(2e12))
			b.add(data)
			return b.finish()
		}
		at := reader.At(max(h.BaseOffset, 0))
		for steps := 0; at.Offset < h.NextOffset() && steps < 50; steps++ {
			p := build(at, quota{bytes: 200, count: 2})
			if p.to.Offset <= at.Offset || p.to.Records-at.Records < int64(p.count) {
				t.Fatalf("from %+v: %+v", at, p)
			}
			if p.count > 0 {
				if again := build(at, quota{bytes: math.MaxInt32, end: p.to.Offset, exact: true}); again.to == p.to && again.count != p.count {
					t.Fatalf("%+v is built again as %+v", p, again)
				}
			}
			at = p.to
		}
	})
}

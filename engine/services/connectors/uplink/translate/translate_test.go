package translate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/api"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// recorder is a target that numbers its registrations from 101.
type recorder struct {
	registry
	log           []string
	deleted       int32
	confirmations int
	latency       time.Duration
}

func (r *recorder) Uses(_ context.Context, id int32) ([]lookup.Version, error) {
	time.Sleep(r.latency)
	if r.confirmations++; id == r.deleted {
		return nil, lookup.ErrNotFound
	}
	return []lookup.Version{{Subject: strings.Fields(r.log[id-101])[0], Version: 1}}, nil
}

func (r *recorder) Register(_ context.Context, subject string, s api.NewSchema) (lookup.Schema, lookup.Version, error) {
	r.log = append(r.log, fmt.Sprint(subject, " ", s.Schema, s.References))
	return lookup.Schema{ID: int32(100 + len(r.log))}, lookup.Version{Version: 1}, nil
}

func TestRemoteSource(t *testing.T) {
	const loop = `{"schema":"x","references":[{"name":"n","subject":"loop","version":1}]}`
	responses := map[string]string{
		"/subjects/t-value/versions/latest": `{}`,
		"/subjects/t-value/versions/1":      `{"schema":"old"}`,
		"/subjects/part/versions/4":         `{"schema":"part"}`,
		"/schemas/ids/1":                    `{"schema":"new","references":[{"name":"n","subject":"part","version":4}]}`,
		"/schemas/ids/1/versions":           `[{"subject":"t-other-value","version":1},{"subject":"t-value","version":2}]`,
		"/schemas/ids/2":                    `{"error_code":40403}`,
		"/schemas/ids/3":                    loop,
		"/schemas/ids/3/versions":           `[{"subject":"t-a.Record","version":1}]`,
		"/subjects/loop/versions/1":         loop,
		"/schemas/ids/4":                    `{"schema":"` + strings.Repeat("x", responseBytesMax) + `"}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := responses[r.URL.Path]
		if body == "" || strings.Contains(body, "error_code") {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, body)
	}))
	defer server.Close()
	source, target := &remote{client: server.Client(), url: server.URL}, &recorder{}
	translator := &Translator{source: source, target: target, remote: source, rename: func(topic string) string { return "s." + topic }}
	for range 2 {
		translator.Fetched()
		stored := []byte{0, 0, 0, 0, 1, 7}
		r := delivery.Record{Key: stored, Value: stored}
		if err := translator.Record(t.Context(), "t", &r); err != nil || r.Key[4] != 1 || !slices.Equal(r.Value, []byte{0, 0, 0, 0, 103, 7}) {
			t.Errorf("%+v, %v", r, err)
		}
	}
	// ID 5 gets a 404 that is not a registry's, which must not cost the record.
	for id, want := range map[byte]error{2: ErrBadRecord, 3: ErrRefused, 4: ErrRefused, 5: ErrRefused} {
		if err := translator.Record(t.Context(), "t", &delivery.Record{Value: []byte{0, 0, 0, 0, id}}); !errors.Is(err, want) {
			t.Errorf("ID %d: got %v, want %v", id, err, want)
		}
	}
	if want := []string{"s.t-value old[]", "s.part part[]", "s.t-value new[{n s.part 1}]"}; !slices.Equal(target.log, want) {
		t.Errorf("registered %q, want %q", target.log, want)
	}
}

// site is a local registry in which every ID belongs to the subject t-value.
type site struct {
	lookup.Registry
	topicID [16]byte
}

func (s *site) TopicID() [16]byte { return s.topicID }

func (*site) ByID(_ context.Context, id int32) (lookup.Schema, error) {
	return lookup.Schema{ID: id}, nil
}

func (*site) ByVersion(context.Context, string, int32) (lookup.Schema, lookup.Version, error) {
	return lookup.Schema{}, lookup.Version{}, nil
}

func (*site) Uses(context.Context, int32) ([]lookup.Version, error) {
	return []lookup.Version{{Subject: "t-value", Version: 1}}, nil
}

// wantRenewal checks that a translation is cached until the event, and again after it.
func wantRenewal(t *testing.T, event func(*site)) {
	t.Helper()
	local := &site{}
	translator := &Translator{source: local, local: local, target: &recorder{}, rename: strings.ToUpper}
	for i, want := range []byte{101, 101, 102, 102} {
		if i == 2 {
			event(local)
		}
		translator.Fetched()
		r := delivery.Record{Value: []byte{0, 0, 0, 0, 1, 7}}
		if err := translator.Record(t.Context(), "t", &r); err != nil || r.Value[4] != want {
			t.Errorf("fetch %d: got %v, %v, want ID %d", i, r.Value, err, want)
		}
	}
}

func TestARecreatedRegistryEndsTranslations(t *testing.T) {
	wantRenewal(t, func(s *site) { s.topicID[0]++ })
}

func TestTranslationsAreResolvedAgainAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wantRenewal(t, func(*site) { time.Sleep(time.Minute + time.Second) })
	})
}

// fetchOne translates a record that arrives after a second of virtual time, and returns its new ID.
func fetchOne(t *testing.T, translator *Translator) int32 {
	t.Helper()
	time.Sleep(time.Second)
	translator.Fetched()
	r := delivery.Record{Value: []byte{0, 0, 0, 0, 1, 7}}
	if err := translator.Record(t.Context(), "t", &r); err != nil {
		t.Fatal(err)
	}
	return ValueID(&r)
}

func TestADeletedSchemaIsRegisteredAgainAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var codes []task.Code
		target := &recorder{}
		translator := &Translator{source: &site{}, target: target, rename: strings.ToUpper, incident: func(i task.Incident) { codes = append(codes, i.Code) }}
		target.deleted = fetchOne(t, translator)
		if next, last := fetchOne(t, translator), fetchOne(t, translator); next != 102 || last != 102 || !slices.Equal(codes, []task.Code{codeSchemaLost}) {
			t.Errorf("IDs %d and %d, incidents %v", next, last, codes)
		}
	})
}

func TestConfirmationsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			latency, trust time.Duration
			want           int
		}{{0, 0, 20}, {time.Second, 0, 2}, {0, 15 * time.Second, 1}} {
			target := &recorder{latency: c.latency}
			translator := &Translator{source: &site{}, target: target, rename: strings.ToUpper, trustTime: c.trust}
			for range 21 {
				fetchOne(t, translator)
			}
			if target.confirmations != c.want {
				t.Errorf("%+v: %d confirmations", c, target.confirmations)
			}
		}
	})
}

// lacking is a registry that fails with one error for all IDs, and with another for all subjects.
type lacking struct {
	registry
	id, subject error
}

func (l lacking) ByID(context.Context, int32) (lookup.Schema, error)    { return lookup.Schema{}, l.id }
func (l lacking) Uses(context.Context, int32) ([]lookup.Version, error) { return nil, l.id }

func (l lacking) ByVersion(context.Context, string, int32) (lookup.Schema, lookup.Version, error) {
	return lookup.Schema{}, lookup.Version{}, l.subject
}

func TestAnIDThatARestoreHasLostGetsNoMeaningInTheTarget(t *testing.T) {
	missing := lookup.ErrNotFound
	source := lacking{id: errors.Join(missing, lookup.ErrLost), subject: missing}
	for target, want := range map[lacking]error{
		{id: missing, subject: missing}: nil, {subject: missing}: ErrBadRecord, {id: missing}: ErrBadRecord, {id: ErrRefused}: ErrBadRecord, {id: io.EOF}: io.EOF,
	} {
		translator := &Translator{source: source, target: target, rename: strings.ToUpper}
		translator.Fetched()
		if err := translator.Record(t.Context(), "t", &delivery.Record{Value: []byte{0, 0, 0, 0, 2, 7}}); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", target, err, want)
		}
	}
}

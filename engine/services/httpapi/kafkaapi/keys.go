package kafkaapi

import (
	"context"
	"encoding/base64"
	"errors"
	"math"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
)

func keyRoutes(t *route.Table, s *shared) {
	newRoute := route.Route{Path: "/topics/{topic}", Tag: "Records", Timeout: recordsTimeout}.With
	const common = "Needs cairn.key.index=true on the topic. Reads committed records from the leaders. "
	handle(t, newRoute("getKey", "GET", "/key", "Get a key's last record", common+"If the key has none, the error has the code key_not_found."), s.getKey)
	handle(t, newRoute("getKeyHistory", "GET", "/key/history", "List a key's records", common+"A page can be short and still have a next one."), s.keyHistory)
}

// KeySelection holds the parameters that select the records of a key.
type KeySelection struct {
	TopicPath
	Key        *string `query:"key" required:"true" doc:"The key."`
	Base64     bool    `query:"base64" doc:"The parameter key is in base64, with the standard or the URL alphabet."`
	At         string  `query:"at" doc:"Only records with a timestamp at or before this time: milliseconds since the epoch, RFC 3339, or a duration before now such as -15m."`
	Partitions []int32 `query:"partition" doc:"Partitions, separated by commas. Default: all."`
	Decode     bool    `query:"decode" doc:"Convert keys and values that name a schema to JSON. The parameter key remains the stored bytes."`
	Truncate   int32   `query:"truncate" minimum:"0" doc:"Cut keys, values and header values to this many bytes. Default: do not cut."`
	AssumedSchema
}

// withKey looks the key up, and calls f with a reader.
func (s *shared) withKey(ctx context.Context, client *kgo.Client, in *KeySelection, f func(*records.KeyLookup, *records.Reader) error) error {
	key := []byte(valueOf(in.Key))
	at, err := parseTime("at", in.At, s.clock.Now().Wall)
	if err != nil {
		return err
	}
	if at == nil {
		at = new(int64(math.MaxInt64))
	}
	if in.Base64 {
		// A space is what an unescaped + in a URL becomes.
		text := strings.NewReplacer("+", "-", " ", "-", "/", "_").Replace(strings.TrimRight(string(key), "="))
		if key, err = base64.RawURLEncoding.DecodeString(text); err != nil {
			return route.Invalid("key is not base64: %v", err)
		}
	}
	topic, err := s.open(ctx, client, &RecordFilter{TopicPath: in.TopicPath, Decode: in.Decode, AssumedSchema: in.AssumedSchema})
	if err != nil {
		return err
	}
	lookup, err := topic.LookUp(ctx, key, in.Partitions, *at)
	if err == nil {
		err = s.readers.Use(ctx, topic, func(rd *records.Reader) error { return f(lookup, rd) })
	}
	switch {
	case errors.Is(err, records.ErrNoKeyIndex):
		return route.Errorf(http.StatusConflict, "key_index_off", "topic %s has no key index; set cairn.key.index=true on it", in.Topic)
	case errors.Is(err, records.ErrKeyIndexBuilding):
		return route.Errorf(http.StatusServiceUnavailable, "key_index_building", "%v; retry later", err)
	}
	return recordsProblem(err)
}

func (s *shared) getKey(ctx context.Context, client *kgo.Client, in *KeySelection) (out v1.KeyRecord, err error) {
	err = s.withKey(ctx, client, in, func(lookup *records.KeyLookup, rd *records.Reader) error {
		last, others, err := lookup.Last(ctx, rd, int(in.Truncate))
		switch {
		case err != nil:
			return err
		case last == nil && in.At != "":
			return route.Errorf(http.StatusNotFound, "key_not_found", "topic %s has no record with the key %.100q at or before that time", in.Topic, valueOf(in.Key))
		case last == nil:
			return route.Errorf(http.StatusNotFound, "key_not_found", "topic %s has no record with the key %.100q", in.Topic, valueOf(in.Key))
		}
		out = v1.KeyRecord{Record: recordsOf([]records.Record{*last})[0], OtherPartitions: orEmpty(others)}
		return nil
	})
	return out, err
}

type keyHistoryInput struct {
	KeySelection
	Order string `query:"order" enum:"oldest,newest" default:"oldest" doc:"Which records come first."`
	Limit int32  `query:"limit" default:"100" minimum:"1" maximum:"1000" doc:"The maximum number of records. A page also ends at about 1 MiB."`
	After string `query:"after" doc:"The cursor of the previous page. Repeat the other parameters."`
}

func (s *shared) keyHistory(ctx context.Context, client *kgo.Client, in *keyHistoryInput) (out v1.KeyHistory, err error) {
	err = s.withKey(ctx, client, &in.KeySelection, func(lookup *records.KeyLookup, rd *records.Reader) error {
		page, next, err := lookup.History(ctx, rd, records.Query{Newest: in.Order == "newest", Limit: int(in.Limit), BytesMax: int(in.Truncate)}, in.After)
		out = v1.KeyHistory{Items: recordsOf(page), Next: next}
		return err
	})
	return out, err
}

package recordfmt

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"math"
	"strings"
)

// exported is a record as `cairn consume --json` prints it.
type exported struct {
	Topic     json.RawMessage `json:"topic"`  // ignored
	Offset    json.RawMessage `json:"offset"` // ignored
	Partition *int32          `json:"partition"`
	Timestamp *int64          `json:"timestamp"`
	Headers   []pair          `json:"headers"`
	pair
}

// pair is the key and the value of a record or a header. Each is null or a string. Bytes that are
// not valid UTF-8 are in the field with the suffix _base64, which takes precedence.
type pair struct {
	Key         json.RawMessage `json:"key"`
	Value       json.RawMessage `json:"value"`
	KeyBase64   *string         `json:"key_base64"`
	ValueBase64 *string         `json:"value_base64"`
}

// timestampMax is the latest timestamp that the Kafka client can send, in the year 2262.
const timestampMax = math.MaxInt64 / 1_000_000

// Detect reports whether a JSON value has all the fields that an export always has.
func Detect(text []byte) bool {
	var e exported
	_ = json.Unmarshal(text, &e) // Unmarshal reports any error
	return e.Topic != nil && e.Offset != nil && e.Partition != nil && e.Timestamp != nil && e.Key != nil && e.Value != nil
}

// Unmarshal decodes one record in order to produce it, and so ignores its topic and offset. Only
// the value is required. An unknown field is an error.
func Unmarshal(text []byte) (r Record, err error) {
	e, ok := decodeStrictly(text)
	if !ok {
		if e, err = decodeLeniently(text); err != nil {
			return r, err
		}
	}
	switch {
	case e.Value == nil && e.ValueBase64 == nil:
		return r, errors.New(`"value" is missing (a tombstone has "value":null)`)
	case e.Partition != nil && *e.Partition < 0:
		return r, errors.New("partition is negative")
	case e.Timestamp != nil && (*e.Timestamp < -1 || *e.Timestamp > timestampMax):
		return r, errors.New("timestamp must be in milliseconds, from 1970 to 2262")
	}
	r.Partition, r.Timestamp = e.Partition, e.Timestamp
	if r.Key, r.Value, err = e.decode(); err != nil {
		return r, err
	}
	r.Headers, err = decodeHeaders(e.Headers)
	return r, err
}

// decodeStrictly decodes an export as cairn writes it, in a single pass.
func decodeStrictly(text []byte) (e exported, ok bool) {
	err := jsonv2.Unmarshal(text, &e, jsonv2.RejectUnknownMembers(true))
	return e, err == nil
}

// decodeLeniently also accepts names in another case, repeated names and unpaired surrogates.
func decodeLeniently(text []byte) (e exported, _ error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&e)
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case err == nil:
		return e, nil
	case !ok:
		return e, errors.New(strings.TrimPrefix(err.Error(), "json: "))
	case mismatch.Field == "":
		return e, errors.New("it is not a JSON object")
	}
	return e, errors.New(strings.ReplaceAll(mismatch.Field, "pair.", "") + " cannot be this JSON " + mismatch.Value)
}

func decodeHeaders(pairs []pair) (headers []Header, _ error) {
	for _, h := range pairs {
		key, value, err := h.decode()
		if err != nil {
			return nil, errors.New("a header's " + err.Error())
		} else if key == nil {
			return nil, errors.New("a header has no key")
		}
		headers = append(headers, Header{string(key), value})
	}
	return headers, nil
}

func (p pair) decode() (key, value []byte, err error) {
	if key, err = decodeBytes("key", p.Key, p.KeyBase64); err != nil {
		return nil, nil, err
	}
	value, err = decodeBytes("value", p.Value, p.ValueBase64)
	return key, value, err
}

func decodeBytes(name string, plain json.RawMessage, encoded *string) ([]byte, error) {
	if encoded != nil {
		b, err := base64.StdEncoding.DecodeString(*encoded)
		if err != nil {
			return nil, errors.New(name + "_base64 is not valid base64")
		}
		return b, nil
	}
	if plain == nil || string(plain) == "null" {
		return nil, nil
	}
	if content, err := jsontext.AppendUnquote(make([]byte, 0, len(plain)), plain); err == nil {
		return content, nil
	}
	var text string // an unpaired surrogate becomes U+FFFD
	if json.Unmarshal(plain, &text) != nil {
		return nil, errors.New(name + " must be a string or null")
	}
	return []byte(text), nil
}

package mqttconnect

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"cairn/engine/servicekit/records"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// expand replaces each {placeholder} of a template. It does not look at the replacements again.
func expand(template string, valueOf func(placeholder string) (string, error)) (string, error) {
	var out strings.Builder
	for {
		literal, rest, found := strings.Cut(template, "{")
		if out.WriteString(literal); !found {
			return out.String(), nil
		}
		placeholder, rest, closed := strings.Cut(rest, "}")
		if !closed {
			return "", errors.New("a { has no matching }")
		}
		value, err := valueOf(placeholder)
		if err != nil {
			return "", err
		}
		out.WriteString(value)
		template = rest
	}
}

func checkTemplate(template string) error {
	example, err := expand(template, func(placeholder string) (string, error) {
		if name, isHeader := strings.CutPrefix(placeholder, "header."); isHeader && name != "" || placeholder == "topic" || placeholder == "partition" || placeholder == "key" {
			return "x", nil
		}
		return "", fmt.Errorf("unknown placeholder {%s}; use {topic}, {partition}, {key} or {header.NAME}", placeholder)
	})
	if err != nil {
		return err
	}
	return mqttclient.CheckTopic(example)
}

// topicOf returns the MQTT topic of a record.
func topicOf(template, kafkaTopic string, r *records.Record) (string, error) {
	topic, err := expand(template, func(placeholder string) (string, error) {
		value := r.Key
		switch name, isHeader := strings.CutPrefix(placeholder, "header."); {
		case placeholder == "topic":
			return kafkaTopic, nil
		case placeholder == "partition":
			return strconv.Itoa(int(r.Partition)), nil
		case isHeader:
			value = r.LastHeader(name)
		}
		if len(value) == 0 {
			return "", fmt.Errorf("the record has nothing for {%s} in the MQTT topic", placeholder)
		}
		return string(value), nil
	})
	if err != nil {
		return "", err
	}
	if strings.HasPrefix(topic, "$") && !strings.HasPrefix(template, "$") {
		return "", fmt.Errorf("a record may not choose the MQTT topic %.100q, because topics that begin with $ control the broker", topic)
	}
	return topic, mqttclient.CheckTopic(topic)
}

// loops reports whether sending a record could make it circulate. A record from an mqtt-source is sent
// only with relay, and never by a sink that it has passed. If the source's mark names another topic,
// then an application has copied the headers into a record of its own.
func loops(r *records.Record, kafkaTopic, sinkID string, relay bool) bool {
	if string(r.LastHeader(sourceHeader)) != kafkaTopic {
		return false
	}
	for _, h := range r.Headers {
		if h.Key == sinkHeader && string(h.Value) == sinkID {
			return true
		}
	}
	return !relay
}

// fitsProperty reports whether MQTT 5 can carry a header.
func fitsProperty(h records.Header) bool {
	const binaryBytesMax = 65535
	if h.Key == correlationDataHeader {
		return len(h.Value) <= binaryBytesMax
	}
	value := string(h.Value)
	if h.Key == responseTopicHeader && mqttclient.CheckTopic(value) != nil {
		return false
	}
	return mqttclient.IsString(h.Key) && mqttclient.IsString(value)
}

// addProperties gives an MQTT 5 message the record's headers, and the sink's mark. It leaves out those
// that are not text, for which a broker would close the connection.
func addProperties(m *mqttclient.Message, r *records.Record, kafkaTopic, sinkID string) {
	relayed := string(r.LastHeader(sourceHeader)) == kafkaTopic
	for _, h := range r.Headers {
		switch value := string(h.Value); {
		case !fitsProperty(h):
		case h.Key == correlationDataHeader:
			m.CorrelationData = h.Value
		case h.Key == contentTypeHeader:
			m.ContentType = value
		case h.Key == responseTopicHeader:
			m.ResponseTopic = value
		case strings.HasPrefix(h.Key, userPrefix), h.Key == sinkHeader && relayed, !isReserved(h.Key):
			m.Properties = append(m.Properties, mqttclient.Property{Name: strings.TrimPrefix(h.Key, userPrefix), Value: value})
		}
	}
	m.Properties = append(m.Properties, mqttclient.Property{Name: sinkHeader, Value: sinkID})
}

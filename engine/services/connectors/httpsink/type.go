// Package httpsink is the connector type http-sink, which sends the records of topics to an HTTP
// server: in batches, in order for each partition, and at least once. Package sink reads the topics.
//
// A task sends one request at a time, on the goroutine of Run.
package httpsink

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
)

const (
	urlSetting         = "url"
	urlSecretSetting   = "url.secret"
	methodSetting      = "method"
	formatSetting      = "format"
	contentTypeSetting = "content.type"
	compressionSetting = "compression.type"
	recordsSetting     = "batch.max.records"
	bytesSetting       = "batch.max.bytes"
	lingerSetting      = "linger.ms"
	statusesSetting    = "bad.record.statuses"
	timeoutSetting     = "request.timeout.ms"
)

const auth outbound.HTTPAuth = ""

// Type returns the connector type.
func Type() *task.Type {
	return sink.Define(&task.Type{
		Name: "http-sink", Doc: "Sends records to an HTTP server in batches, in order and at least once.",
		Settings: slices.Concat([]settings.Setting{
			{Name: urlSetting, Required: true, Destination: true, Check: checkURL, Doc: "The http:// or https:// URL. Its path and query may contain {topic}, {partition} and {secret}."},
			{Name: urlSecretSetting, Secret: true, Doc: "The text for {secret} in the URL, such as a webhook's token."},
			{Name: methodSetting, Default: http.MethodPost, OneOf: []string{http.MethodPost, http.MethodPut, http.MethodPatch}, Doc: "The request method."},
			{Name: formatSetting, Default: string(recordsFormat), OneOf: []string{string(recordsFormat), string(jsonFormat), string(linesFormat), string(rawFormat)}, Doc: "The body: " +
				"a JSON array of whole records, a JSON array of the values, one value per line, or one value per request."},
			{Name: contentTypeSetting, Check: outbound.CheckHeaderValue, Doc: "The Content-Type header. The default depends on the format."},
		}, auth.Settings(), []settings.Setting{
			{Name: compressionSetting, Default: "none", OneOf: []string{"none", "gzip"}, Doc: "The Content-Encoding of the body."},
			{Name: recordsSetting, Kind: settings.Int, Default: "500", Min: 1, Max: 100_000, Doc: "The maximum number of records in a request."},
			{Name: bytesSetting, Kind: settings.Bytes, Default: "256KiB", Min: 1, Max: 1 << 20, Doc: "The maximum size of the records in a request, before encoding. A larger record is sent alone."},
			{Name: lingerSetting, Kind: settings.Duration, Default: "1000", Max: int64(time.Hour), Doc: "How long records are collected before the next request, unless there is a backlog."},
			{Name: timeoutSetting, Kind: settings.Duration, Default: "60000", Min: int64(100 * time.Millisecond), Doc: "The time without progress or a response after which a request is retried."},
			{Name: statusesSetting, Kind: settings.List, Doc: "The HTTP status codes that always mean an invalid record. Such a record becomes a dead letter, even if the server refuses all other records too."},
		}, outbound.ClientTLSSettings(), outbound.ProxySettings()),
		Validate: validate, Test: test, Run: run,
		Linger: func(c settings.Config) time.Duration { return c.Duration(lingerSetting) },
	})
}

// expandURL fills in a URL's placeholders. The secret may span several segments of the path.
func expandURL(template, topic, partition, secret string) string {
	secret = strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(secret))
	return strings.NewReplacer("{topic}", topic, "{partition}", partition, "{secret}", secret).Replace(strings.TrimSpace(template))
}

func checkURL(template string) error {
	// No host can contain a brace, so a placeholder cannot choose the server.
	if _, err := outbound.ParseURL(template, "http", "https"); err != nil {
		return err
	}
	if strings.ContainsAny(expandURL(template, "", "", ""), "{} ") {
		return errors.New("the only placeholders are {topic}, {partition} and {secret}; percent-encode other braces, and spaces")
	}
	return nil
}

func checkHeaderName(name string) error {
	if slices.Contains([]string{"Content-Encoding", "Content-Type", idempotencyHeader}, http.CanonicalHeaderKey(name)) {
		return fmt.Errorf("the connector sets this header itself; see the settings %s and %s", contentTypeSetting, compressionSetting)
	}
	return outbound.CheckHeaderName(name)
}

func validate(c settings.Config) error {
	errs := auth.Validate(c, checkHeaderName)
	u, _ := outbound.ParseURL(c.String(urlSetting), "http", "https") // checkURL has accepted it
	secure := outbound.UsesTLSSettings(c)
	errs.Refuse(secure != "" && u.Scheme != "https", secure, "this setting needs a URL that begins with https://")
	errs.Refuse(strings.Contains(c.String(urlSetting), "{secret}") != c.Has(urlSecretSetting), urlSecretSetting, "this setting and {secret} in the URL need each other")
	for _, text := range c.List(statusesSetting) {
		status, _ := strconv.Atoi(text)
		errs.Refuse(len(text) != 3 || status < 400 || status > 599, statusesSetting, "expected statuses from 400 to 599")
	}
	return errors.Join(errs...)
}

func run(ctx context.Context, env *task.Env) error {
	s, err := newSender(env)
	if err != nil {
		return err
	}
	defer s.client.CloseIdleConnections()
	c := env.Config
	return sink.Run(ctx, env, sink.Target{
		RecordsMax: int(c.Int(recordsSetting)), BytesMax: int(c.Int(bytesSetting)), Linger: c.Duration(lingerSetting),
		Repeatable: true, BytesLimit: s.dispatcher.BytesLimit, Deliver: s.deliver, Certain: s.dispatcher.Certain, Report: s.peer.Report,
	})
}

// test sends a HEAD request, because any request with records could have an effect.
func test(ctx context.Context, env *task.Env) []task.Check {
	topics := sink.CheckTopics(ctx, env)
	s, err := newSender(env)
	if err != nil {
		return []task.Check{topics, {Name: "load the TLS settings", Err: err}}
	}
	defer s.client.CloseIdleConnections()
	topic := "test"
	if names := env.Config.List("topics"); len(names) > 0 && settings.CheckTopic(names[0]) == nil {
		topic = names[0]
	}
	reply, err := s.head(ctx, s.urlOf(topic, 0))
	checks := []task.Check{topics, {Name: "connect to " + s.peer.Name, Err: env.Remote().ExplainTLS(err)}}
	if err != nil {
		return checks
	}
	access := task.Check{Name: "send a HEAD request"}
	switch status := reply.status; {
	case status/100 == 2:
	case status == http.StatusUnauthorized, status == http.StatusForbidden, status/100 == 3, status/100 == 5 && status != http.StatusNotImplemented:
		access.Err = reply.asError()
	default:
		access.Note = fmt.Sprintf("status %d; the server may accept only %s, so the path and the permissions are not verified", status, env.Config.String(methodSetting))
	}
	return append(checks, access)
}

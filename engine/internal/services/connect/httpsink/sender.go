package httpsink

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/internal/services/connect/peer"
	"cairn/engine/internal/services/connect/sink"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/records"
	"cairn/engine/limits"
)

const (
	idempotencyHeader = "Idempotency-Key"
	idleTimeout       = 90 * time.Second
	// excerptRunes is how much of a response's body a dead letter quotes.
	excerptRunes = 300
)

// sender sends a task's requests.
type sender struct {
	env    *task.Env
	peer   *peer.Peer
	client *http.Client
	format format
	header http.Header
	gzip   *gzip.Writer // created on first use
}

// item is a record with its part of a body.
type item struct {
	record  *records.Record
	encoded []byte
}

func newSender(env *task.Env) (*sender, error) {
	c := env.Config
	u, err := peer.ParseURL(c.String(urlSetting), "http", "https")
	if err != nil {
		return nil, err
	}
	s := &sender{env: env, peer: peer.New(env, u), format: format(c.String(formatSetting)), header: http.Header{"User-Agent": {"cairn"}}}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: s.peer.Dial, TLSHandshakeTimeout: peer.DialTimeout, IdleConnTimeout: idleTimeout,
		DisableCompression: true, MaxResponseHeaderBytes: limits.HTTPSinkResponseBytesMax,
	}
	if peer.ProxyURL(c) != nil {
		transport.Proxy = nil // the dialer opens the tunnel
	}
	if u.Scheme == "https" {
		if transport.TLSClientConfig, err = env.ClientTLS(); err != nil {
			return nil, err
		}
	}
	// A redirect could take the records and the credentials to a server that no admin has chosen.
	s.client = &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	maps.Copy(s.header, auth().Header(c))
	s.header.Set("Content-Type", cmp.Or(c.String(contentTypeSetting), s.format.contentType()))
	if c.String(compressionSetting) == "gzip" {
		s.header.Set("Content-Encoding", "gzip")
	}
	return s, nil
}

func (s *sender) urlOf(topic string, partition int32) string {
	c := s.env.Config
	return expandURL(c.String(urlSetting), topic, strconv.Itoa(int(partition)), c.String(urlSecretSetting))
}

// deliver implements sink.Target.
func (s *sender) deliver(ctx context.Context, batches []*sink.Batch) (int, error) {
	for done, b := range batches {
		if err := s.deliverBatch(ctx, b); err != nil {
			return done, err
		}
	}
	return len(batches), nil
}

func (s *sender) deliverBatch(ctx context.Context, b *sink.Batch) error {
	items := make([]item, 0, len(b.Records))
	for i := range b.Records {
		r := &b.Records[i]
		encoded, err := s.format.encode(b.Topic, r)
		if err == nil {
			items = append(items, item{r, encoded})
		} else if err := b.DeadLetter(ctx, s.env, r, err); err != nil {
			return err
		}
	}
	size := max(len(items), 1)
	if s.format == rawFormat {
		size = 1
	}
	for part := range slices.Chunk(items, size) {
		if err := s.send(ctx, b, part); err != nil {
			return err
		}
	}
	return nil
}

// send retries a request until the server accepts or rejects it. It halves a rejected request, so
// that only the records which the server rejects on their own become dead letters.
func (s *sender) send(ctx context.Context, b *sink.Batch, items []item) error {
	reply, err := s.sendUntilFinal(ctx, b, items)
	switch {
	case err != nil:
		return err
	case verdictOf(reply.status) == accepted:
		for _, x := range items {
			b.Delivered(s.env, x.record)
		}
		return nil
	case len(items) == 1:
		return b.DeadLetter(ctx, s.env, items[0].record, fmt.Errorf("%w: %.*q", reply.asError(), excerptRunes, s.redact(reply.body)))
	}
	if err := s.send(ctx, b, items[:len(items)/2]); err != nil {
		return err
	}
	return s.send(ctx, b, items[len(items)/2:])
}

func (s *sender) sendUntilFinal(ctx context.Context, b *sink.Batch, items []item) (reply, error) {
	body := s.format.join(items)
	key, target := idempotencyKey(b, items, body), s.urlOf(b.Topic, b.Partition)
	if s.header.Get("Content-Encoding") != "" {
		body = s.compress(body)
	}
	for {
		r, err := s.request(ctx, s.env.Config.String(methodSetting), target, key, body)
		if err == nil && verdictOf(r.status) != retry {
			s.peer.Succeeded()
			return r, nil
		}
		if err == nil {
			err = r.asError()
		}
		if !s.peer.Failed(ctx, err, r.retryAfter) {
			return r, ctx.Err()
		}
	}
}

// idempotencyKey is the same exactly for the same records in the same body. It is a quoted string, as
// the IETF's draft for the header requires.
func idempotencyKey(b *sink.Batch, items []item, body []byte) string {
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%s %d %d %d\n", b.Stream, b.Partition, items[0].record.Offset, items[len(items)-1].record.Offset)
	h.Write(body)
	sum := h.Sum(nil)
	return fmt.Sprintf(`"%x-%x-%x-%x-%x"`, sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

func (s *sender) compress(body []byte) []byte {
	var out bytes.Buffer
	if s.gzip == nil {
		s.gzip = gzip.NewWriter(nil)
	}
	s.gzip.Reset(&out)
	_, _ = s.gzip.Write(body) // a bytes.Buffer cannot fail
	_ = s.gzip.Close()
	return out.Bytes()
}

func (s *sender) request(ctx context.Context, method, target, key string, body []byte) (reply, error) {
	timeout := s.env.Config.Duration(timeoutSetting)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v (%s)", timeout, timeoutSetting))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return reply{}, withoutURL(err)
	}
	if request.Header = s.header.Clone(); key != "" {
		request.Header.Set(idempotencyHeader, key)
	}
	response, err := s.client.Do(request)
	if err != nil {
		return reply{}, withoutURL(err)
	}
	defer func() { _ = response.Body.Close() }() // read-only
	// The status decides. Reading the body only lets the connection be reused.
	text, _ := io.ReadAll(io.LimitReader(response.Body, limits.HTTPSinkResponseBytesMax))
	return reply{response.StatusCode, retryAfter(response.Header, s.env.Clock.Now().Wall), string(text)}, nil
}

// withoutURL removes the URL from an error, because viewers can read the status.
func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// redact masks the secrets in a response, which may quote the request. That includes the forms in which
// they were sent, and a token without its scheme.
func (s *sender) redact(text string) string {
	c := s.env.Config
	text = c.Redact(text)
	sent := []string{s.header.Get("Authorization"), expandURL("{secret}", "", "", c.String(urlSecretSetting))}
	for _, value := range c.Prefixed(headerPrefix) {
		sent = append(sent, value)
	}
	for _, value := range sent {
		const tokenBytesMin = 4
		if words := strings.Fields(value); len(words) > 0 && len(words[len(words)-1]) >= tokenBytesMin {
			text = strings.ReplaceAll(text, words[len(words)-1], task.Mask)
		}
	}
	return text
}

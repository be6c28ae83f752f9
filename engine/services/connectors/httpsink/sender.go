package httpsink

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/dispatch"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
)

const (
	idempotencyHeader = "Idempotency-Key"
	// excerptRunes is how much of a response's body a dead letter quotes.
	excerptRunes = 300
	// timeoutDoublingsMax limits how often the timeout of a request doubles. A proxy that buffers the
	// upload hides its progress.
	timeoutDoublingsMax = 3
	// runningTimeouts is for how many timeouts a 409 can mean that an earlier attempt still runs.
	runningTimeouts = 10
)

// sender sends a task's requests.
type sender struct {
	env    *task.Env
	peer   *peer.Peer
	client *http.Client
	format format
	header http.Header
	gzip   *gzip.Writer // created on first use

	dispatcher *dispatch.Dispatcher
	// took is the duration of the last accepted request.
	took         time.Duration
	loggedErrors bool
}

func newSender(env *task.Env) (*sender, error) {
	c := env.Config
	u, err := outbound.ParseURL(c.String(urlSetting), "http", "https")
	if err != nil {
		return nil, err
	}
	s := &sender{env: env, peer: peer.New(env, u), format: format(c.String(formatSetting)), header: http.Header{"User-Agent": {"cairn"}}}
	if s.client, err = env.Remote().HTTPClient(u, s.peer.Dial); err != nil {
		return nil, err
	}
	maps.Copy(s.header, auth.Header(c))
	s.header.Set("Content-Type", cmp.Or(c.String(contentTypeSetting), s.format.contentType()))
	if c.String(compressionSetting) == "gzip" {
		s.header.Set("Content-Encoding", "gzip")
	}
	s.dispatcher = dispatch.New(env, s.peer, dispatch.Link{
		Encode: func(b *sink.Batch, r *records.Record) ([]byte, error) { return s.format.encode(b.Topic, r) },
		Send:   s.send, Route: s.route, Responds: s.responds, AcceptsEmpty: s.acceptsEmpty,
		LastWins: c.String(methodSetting) == http.MethodPut && s.format == rawFormat,
	})
	return s, nil
}

func (s *sender) urlOf(topic string, partition int32) string {
	c := s.env.Config
	return expandURL(c.String(urlSetting), topic, strconv.Itoa(int(partition)), c.String(urlSecretSetting))
}

func (s *sender) route(b *sink.Batch) string { return s.urlOf(b.Topic, b.Partition) }

// deliver implements sink.Target.
func (s *sender) deliver(ctx context.Context, batches []*sink.Batch) (int, error) {
	return s.dispatcher.Deliver(ctx, batches, func() (int, error) {
		for done, b := range batches {
			if err := s.deliverBatch(ctx, b); err != nil {
				return done, err
			}
		}
		return len(batches), nil
	})
}

func (s *sender) deliverBatch(ctx context.Context, b *sink.Batch) error {
	items := make([]dispatch.Item, 0, len(b.Records))
	for i := range b.Records {
		r := &b.Records[i]
		encoded, err := s.format.encode(b.Topic, r)
		if err == nil {
			items = append(items, dispatch.Item{Batch: b, Record: r, Data: encoded})
		} else if err := b.DeadLetter(ctx, s.env, r, err); err != nil {
			return err
		}
	}
	size := max(len(items), 1)
	if s.format == rawFormat {
		size = 1
	}
	for part := range slices.Chunk(items, size) {
		if err := s.dispatcher.Send(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// send implements dispatch.Link.
func (s *sender) send(ctx context.Context, items []dispatch.Item, a dispatch.Attempt) dispatch.Result {
	b, body := items[0].Batch, s.format.join(items)
	q, began := s.newRequest(b, idempotencyKey(b, items, body), body), time.Now()
	timeout := q.timeout
	q.timeout = min(max(timeout, 2*s.took)<<min(a.Timeouts, timeoutDoublingsMax), timeout<<timeoutDoublingsMax)
	response, err := s.do(ctx, q)
	if err != nil {
		return dispatch.Result{
			Signal: peer.SignalOfError(err, q.conn.Load() != nil), Err: err,
			NoResponse: q.connections.Load() > 0, TimedOut: errors.Is(err, errTimeout) && q.conn.Load() != nil,
		}
	}
	r, resent := s.resultOf(response), q.connections.Load() > 1
	switch {
	case r.Signal == peer.Accepted:
		if s.took = time.Since(began); reportsErrors(response.body) {
			r = s.classifyErrors(items, response)
		}
	case response.status == http.StatusConflict && (a.Unsettled || resent) && a.Age < max(runningTimeouts*timeout, time.Minute):
		r.Signal = peer.Unavailable // as the IETF's draft for Idempotency-Key has it
	}
	r.MaybeStored = r.MaybeStored || resent
	return r
}

func (s *sender) resultOf(response reply) dispatch.Result {
	status := response.status
	r := dispatch.Result{Signal: peer.SignalOfStatus(status), Delay: response.retryAfter}
	if r.Signal == peer.Accepted {
		return r
	}
	r.Err = response.asError()
	r.Reason = fmt.Errorf("%w: %s", r.Err, s.excerpt(response))
	r.Unprocessable = status == http.StatusUnprocessableEntity
	// InfluxDB stores the valid lines of a request that it rejects.
	r.MaybeStored = status/100 == 5 && r.Signal == peer.Unexplained || strings.Contains(response.body, "partial write")
	switch {
	case slices.Contains(s.env.Config.List(statusesSetting), strconv.Itoa(status)):
		r.Signal = peer.Invalid
	case response.retryAfter > 0:
		r.Signal = peer.Unavailable
	}
	return r
}

func (s *sender) newRequest(b *sink.Batch, key string, body []byte) *request {
	if s.header.Get("Content-Encoding") != "" {
		body = s.compress(body)
	}
	return &request{method: s.env.Config.String(methodSetting), url: s.route(b), key: key, body: body, timeout: s.timeout()}
}

// timeout is capped, so that its multiples cannot overflow.
func (s *sender) timeout() time.Duration {
	const year = 365 * 24 * time.Hour
	return min(s.env.Config.Duration(timeoutSetting), year)
}

func (s *sender) head(ctx context.Context, url string) (reply, error) {
	return s.do(ctx, &request{method: http.MethodHead, url: url, timeout: s.timeout()})
}

// responds implements dispatch.Link.
func (s *sender) responds(ctx context.Context, b *sink.Batch) bool {
	_, err := s.head(ctx, s.route(b))
	return err == nil
}

// acceptsEmpty implements dispatch.Link. An empty body is a record in the format raw, and with PUT
// or PATCH it could erase a resource. The key is new, so that no stored response is returned.
func (s *sender) acceptsEmpty(ctx context.Context, b *sink.Batch) bool {
	if s.format == rawFormat || s.env.Config.String(methodSetting) != http.MethodPost {
		return false
	}
	var body []byte
	if s.format != linesFormat {
		body = []byte("[]")
	}
	response, err := s.do(ctx, s.newRequest(b, strconv.Quote(rand.Text()), body))
	return err == nil && response.status/100 == 2
}

// idempotencyKey is the same exactly for the same records in the same body. It is a quoted string, as
// the IETF's draft for the header requires.
func idempotencyKey(b *sink.Batch, items []dispatch.Item, body []byte) string {
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%s %d %d %d\n", b.Stream, b.Partition, items[0].Record.Offset, items[len(items)-1].Record.Offset)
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

func (s *sender) excerpt(r reply) string { return fmt.Sprintf("%.*q", excerptRunes, s.redact(r.body)) }

// redact masks the secrets in a response, which may quote the request. That includes the forms in which
// they were sent, and a token without its scheme.
func (s *sender) redact(text string) string {
	c := s.env.Config
	text = c.Redact(text)
	sent := []string{s.header.Get("Authorization"), expandURL("{secret}", "", "", c.String(urlSecretSetting))}
	for _, value := range c.Prefixed(auth.HeaderPrefix()) {
		sent = append(sent, value)
	}
	for _, value := range sent {
		const tokenBytesMin = 4
		if words := strings.Fields(value); len(words) > 0 && len(words[len(words)-1]) >= tokenBytesMin {
			text = strings.ReplaceAll(text, words[len(words)-1], settings.Mask)
		}
	}
	return text
}

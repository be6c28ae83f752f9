package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"cairn/engine/base/backoff"
	"cairn/engine/storage/backup/objects"
)

const (
	// attemptsMax is how often a request is sent, unless the bucket waits for the end of an outage.
	attemptsMax   = 4
	retryDelayMax = 10 * time.Second
	// A request other than an upload is abandoned if progressBytes do not arrive within
	// idleTimeoutMax.
	idleTimeoutMax = time.Minute
	progressBytes  = 16 << 10
	// An outage is announced after announceDelay, and then at announceInterval.
	announceDelay    = time.Second
	announceInterval = 30 * time.Second
)

var (
	errTimeout = errors.New("the request did not complete")
	errRange   = errors.New("the object is shorter than expected")
)

// temporary marks an error that may pass.
type temporary struct{ error }

func (t temporary) Unwrap() error { return t.error }

// advanced marks the failure of an attempt that got further than all before it.
type advanced struct{ error }

func (a advanced) Unwrap() error { return a.error }

// transferTime returns what the limit on the rate adds to a request with a body of that size.
func (b *Bucket) transferTime(bytes int) time.Duration {
	const overheadBytes = 16 << 10 // a TLS handshake and the headers
	if b.cfg.BytesPerSecond == 0 {
		return 0
	}
	return time.Duration((int64(bytes)+overheadBytes)/b.cfg.BytesPerSecond+1) * time.Second
}

func (b *Bucket) idleTimeout() time.Duration {
	return min(b.cfg.Timeout, idleTimeoutMax) + b.transferTime(progressBytes)
}

// retry repeats a request whose failure may pass. It waits for the end of an outage only once the
// server has responded, so that a wrong host or port fails quickly.
func (b *Bucket) retry(ctx context.Context, timeout time.Duration, request func(context.Context) error) error {
	for began, failures := time.Now(), 1; ; failures++ {
		progress, err := b.attempt(ctx, timeout, request)
		if !errors.As(err, new(temporary)) {
			return err
		}
		if progress {
			began, failures = time.Now(), 1
		}
		switch waited := time.Since(began); {
		case b.cfg.OutageMax == 0 || !b.reached.Load():
			if failures == attemptsMax || errors.Is(err, errTimeout) {
				return err
			}
		case waited >= b.cfg.OutageMax:
			return fmt.Errorf("the bucket has been failing for %v: %w", waited.Round(time.Second), err)
		case waited >= announceDelay:
			b.announce(err, waited)
		}
		if !backoff.Sleep(ctx, min(backoff.Delay(failures), retryDelayMax)) {
			return context.Cause(ctx)
		}
	}
}

// attempt sends a request once. The observer extends the timeout while the response arrives.
func (b *Bucket) attempt(parent context.Context, timeout time.Duration, request func(context.Context) error) (progress bool, _ error) {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	timer := time.AfterFunc(timeout, func() { cancel(temporary{fmt.Errorf("%w within %v", errTimeout, timeout)}) })
	defer timer.Stop()
	err := request(context.WithValue(ctx, extendKey{}, func() { timer.Reset(timeout) }))
	progress = errors.As(err, new(advanced))
	if err != nil && ctx.Err() != nil {
		return progress, context.Cause(ctx)
	}
	return progress, explain(err)
}

// announce calls cfg.Waiting, once for all concurrent requests.
func (b *Bucket) announce(err error, waited time.Duration) {
	last, now := b.announced.Load(), time.Now()
	due := last == nil || now.Sub(*last) >= announceInterval
	if due && b.cfg.Waiting != nil && b.announced.CompareAndSwap(last, &now) {
		b.cfg.Waiting(err, waited)
	}
}

// explain adds the remedy to an S3 error, quotes the server's text, and marks what may pass.
func explain(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return temporary{e.Err}
	}
	e, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return err
	}
	if isForeignNotFound(e) {
		return temporary{errors.New("the server responded with status 404, but not as S3 does: check the URL, and the proxy in front of the bucket")}
	}
	text := fmt.Sprintf("the server responded with status %d, %.300q", e.StatusCode, e.Code+": "+e.Message)
	switch e.Code {
	case "NoSuchKey":
		return objects.ErrMissing
	case "InvalidObjectState":
		return objects.ErrArchived
	case "AccessDenied":
		return fmt.Errorf("%w: %s; check the key's permissions", objects.ErrDenied, text)
	case "RequestTimeTooSkewed":
		text += "; this machine's clock shows " + time.Now().UTC().Format(time.RFC3339) + ": set the clock"
	case "InvalidAccessKeyId", "SignatureDoesNotMatch":
		text += "; check the access key ID and the secret access key"
	case "NoSuchBucket":
		text += "; create the bucket, or correct the URL"
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion":
		text += "; check the region and the host name"
	}
	switch {
	case e.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return errRange
	case mayPass(e):
		return temporary{errors.New(text)}
	}
	return errors.New(text)
}

// isForeignNotFound recognizes a status 404 without an S3 error, for which the client invents a code.
// A reverse proxy can send it for every object while its backend restarts.
func isForeignNotFound(err error) bool {
	e, _ := errors.AsType[minio.ErrorResponse](err)
	return e.StatusCode == http.StatusNotFound && e.XMLName.Local == "" && e.RequestID == ""
}

func mayPass(e minio.ErrorResponse) bool {
	switch e.StatusCode {
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return true
	case http.StatusNotImplemented:
		return false
	}
	return e.StatusCode >= http.StatusInternalServerError || e.Code == "RequestTimeout" || e.Code == "SlowDown" || strings.Contains(e.Code, "Throttl")
}

// extendKey is the context key of the function that restarts an attempt's timeout.
type extendKey struct{}

// observer sees what the S3 client does not pass on: that the server responds, the progress of a
// response, and the headers of versions.
type observer struct{ *Bucket }

// RoundTrip implements http.RoundTripper.
func (o observer) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := o.cfg.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusNotFound { // a wrong URL must fail quickly
		o.reached.Store(true)
	}
	if id := response.Header.Get("X-Amz-Version-Id"); (id != "" && id != "null") || response.Header.Get("X-Amz-Delete-Marker") == "true" {
		o.versioned.Store(true)
	}
	if extend, ok := r.Context().Value(extendKey{}).(func()); ok {
		response.Body = &observedBody{ReadCloser: response.Body, extend: extend}
	}
	return response, nil
}

type observedBody struct {
	io.ReadCloser
	extend func()
	bytes  int // since the last extension
}

// Read implements io.Reader.
func (b *observedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.bytes += n; b.bytes >= progressBytes {
		b.bytes = 0
		b.extend()
	}
	if err != nil && err != io.EOF {
		err = temporary{err}
	}
	return n, err
}

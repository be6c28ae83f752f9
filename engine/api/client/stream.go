package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"
	"time"

	"cairn/engine/api"
)

// silenceMax is how long a stream may stay silent. A node sends an empty line every 15 s on an idle
// stream.
const silenceMax = time.Minute

// List calls each for the items on all pages of a list, and stops at the first error.
func List[T any](ctx context.Context, c *Client, path string, each func(*T) error) error {
	route, parameters, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(parameters)
	if err != nil {
		return err
	}
	for {
		var page api.Page[T]
		err := c.Do(ctx, http.MethodGet, path, nil, &page)
		for i := 0; err == nil && i < len(page.Items); i++ {
			err = each(&page.Items[i])
		}
		if err != nil || page.Next == "" {
			return err
		}
		query.Set("after", page.Next)
		path = route + "?" + query.Encode()
	}
}

// Stream calls each for every JSON value of a response, such as the events of a tail, and stops at
// the first error. It also fails if the node stays silent for a minute.
func Stream[T any](ctx context.Context, c *Client, path string, each func(*T) error) error {
	return Lines(ctx, c, path, func(line []byte) error {
		var value T
		if err := decode(bytes.NewReader(line), &value); err != nil {
			return fmt.Errorf("read the response: %w", err)
		}
		return each(&value)
	})
}

// Lines is like Stream, for a caller that decodes the lines itself. A line is borrowed until each
// returns.
func Lines(ctx context.Context, c *Client, path string, each func(line []byte) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(silenceMax, func() { cancel(fmt.Errorf("no response for %v", silenceMax)) })
	defer silence.Stop()
	response, err := c.open(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	lines := bufio.NewScanner(watchedReader{response.Body, silence})
	lines.Buffer(nil, int(min(c.cfg.ResponseBytesMax, math.MaxInt)))
	for lines.Scan() {
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 {
			continue
		}
		var last struct {
			Error *api.Problem `json:"error"`
		}
		if bytes.HasPrefix(line, []byte(`{"error":{`)) && json.Unmarshal(line, &last) == nil && last.Error != nil {
			return last.Error
		}
		if lines.Err() != nil && !json.Valid(line) {
			break // the connection has broken within the line
		}
		if err := each(line); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	return nil
}

// watchedReader restarts a timer whenever data arrives. Time between reads does not count, because
// the output may be waiting for a pager.
type watchedReader struct {
	io.Reader
	timer *time.Timer
}

func (w watchedReader) Read(b []byte) (int, error) {
	w.timer.Reset(silenceMax)
	defer w.timer.Stop()
	return w.Reader.Read(b)
}

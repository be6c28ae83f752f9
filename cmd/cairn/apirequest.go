package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// problemBytesMax limits how much of an error response is read.
const problemBytesMax = 1 << 20

// apiArea is a group of routes under /api/v1, such as those for connectors.
type apiArea struct {
	// feature completes "… does not support".
	feature string
	// timeout must exceed the node's own timeout for these routes.
	timeout          time.Duration
	responseBytesMax int64
	// explain returns the error for a problem's code, or nil to report its message. It may be nil.
	explain func(code, message string) error
}

// call sends a request. The body is nil, a file as []byte, or a value for JSON. The result may be nil.
func (a apiArea) call(ctx context.Context, at *consoleClient, method, path string, body, result any) error {
	// The node would redirect such a path to another route.
	route, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "?")
	for name := range strings.SplitSeq(route, "/") {
		if name == "" || name == "." || name == ".." {
			return usage("%q is not a valid name", name)
		}
	}
	contentType, data, err := encodeBody(body)
	if err != nil {
		return fmt.Errorf("encode the request: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	response, err := at.do(ctx, method, "/api/v1"+path, http.Header{"Content-Type": {contentType}}, bytes.NewReader(data))
	if err != nil {
		return unreachable("cairn's HTTP API", at.at, "--http", err)
	}
	defer func() { _ = response.Body.Close() }() // read-only
	if response.StatusCode >= http.StatusMultipleChoices {
		data, _ = io.ReadAll(io.LimitReader(response.Body, problemBytesMax)) // the status is enough
		return a.errorOf(at.at, response.StatusCode, data)
	}
	if result == nil {
		return nil
	}
	decoder := json.NewDecoder(io.LimitReader(response.Body, a.responseBytesMax))
	decoder.UseNumber()
	if err := decoder.Decode(result); err != nil {
		return fmt.Errorf("read the response from %s: %w", at.at, err)
	}
	return nil
}

func encodeBody(body any) (contentType string, data []byte, err error) {
	switch body := body.(type) {
	case nil:
		return "application/json", nil, nil
	case []byte:
		return "application/octet-stream", body, nil
	}
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(body)
	return "application/json", encoded.Bytes(), err
}

// errorOf returns the error for a response with a status of 300 or more.
func (a apiArea) errorOf(address string, status int, body []byte) error {
	var problem struct{ Code, Message string }
	if json.Unmarshal(body, &problem) != nil || problem.Message == "" {
		problem.Message = fmt.Sprintf("status %d: %.300s", status, bytes.TrimSpace(body))
	}
	if a.explain != nil {
		if err := a.explain(problem.Code, problem.Message); err != nil {
			return err
		}
	}
	switch {
	case status == http.StatusNotFound && (problem.Code == "" || problem.Code == "unknown_route"):
		return fmt.Errorf("%s does not support %s; it may run an older release of cairn", address, a.feature)
	case status == http.StatusRequestHeaderFieldsTooLarge:
		return &statusError{status, "the key or name is too long for an HTTP request"}
	case status == http.StatusServiceUnavailable:
		return &exitError{exitUnready, errors.New(problem.Message)}
	}
	return &statusError{status, problem.Message}
}

// Package inference posts the requests of inference steps to a server of the Open Inference Protocol,
// such as KServe, Triton or MLServer. Package steps writes the requests and reads the responses. It
// is kept apart from the network, so that it can run in a child process.
package inference

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"cairn/engine/internal/services/transform/steps"
	"cairn/engine/limits"
)

// Post sends a request once, and returns the response's body. It follows no redirect, since only an
// admin may name an address. The error is a *steps.Rejection if the server blames the request's
// records. Any other error is an outage, after which the same request should be retried.
func Post(ctx context.Context, client *http.Client, call steps.Call) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, call.URL, bytes.NewReader(call.Body))
	if err != nil {
		return nil, fmt.Errorf("inference request: %w", err)
	}
	request.Header.Set("Content-Type", "application/json")
	direct := *client
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := direct.Do(request)
	if err != nil {
		return nil, fmt.Errorf("inference request: %w", err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, limits.InferenceBytesMax+1))
	switch status := response.StatusCode; {
	case err != nil:
		return nil, fmt.Errorf("read the inference server's response: %w", err)
	case status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity:
		return nil, &steps.Rejection{Reason: explain(status, body)}
	case status != http.StatusOK:
		return nil, errors.New(explain(status, body))
	case len(body) > limits.InferenceBytesMax:
		return nil, &steps.Rejection{Reason: fmt.Sprintf("the inference server's response is larger than %d MiB", limits.InferenceBytesMax>>20)}
	}
	return body, nil
}

// explain quotes the protocol's error object, or else the start of the body.
func explain(status int, body []byte) string {
	var failure struct{ Error string }
	if json.Unmarshal(body, &failure) != nil || failure.Error == "" {
		failure.Error = string(body[:min(len(body), 1000)])
	}
	return fmt.Sprintf("the inference server responds with %d %s: %.300q", status, http.StatusText(status), failure.Error)
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"cairn/engine/api"
	"cairn/engine/api/client"
)

// ErrOlderRelease means that a node lacks the routes of an APIArea.
var ErrOlderRelease = errors.New("it may run an older release of cairn")

// APIArea is a group of routes under /api/v1, such as those for connectors.
type APIArea struct {
	// Feature completes "… does not support".
	Feature string
	// Timeout must exceed the node's own timeout for these routes. It is 0 for streams.
	Timeout          time.Duration
	ResponseBytesMax int64
	// UsageCodes are the codes of the problems that mean a wrong command line.
	UsageCodes []string
	// Advice has the text to add to the message of a problem, by its code.
	Advice map[string]string
	// Explain returns the error for a problem's code, or nil to report its message. It may be nil.
	Explain func(code, message string) error
}

// Call sends a request. The body is nil, a file as []byte, or a value for JSON. The result may be
// nil.
func (a APIArea) Call(ctx context.Context, at *HTTPClient, method, path string, body, result any) error {
	_, err := fetchFrom(ctx, at, a, func(node *client.Client, ctx context.Context) (any, error) {
		return nil, node.Do(ctx, method, path, body, result)
	})
	return err
}

// Send is Call for the node that the flags select.
func (a APIArea) Send(c *cobra.Command, method, path string, body, result any) error {
	at, err := HTTPClientOf(c)
	if err != nil {
		return err
	}
	return a.Call(c.Context(), at, method, path, body, result)
}

// FetchAPI calls a method of the API's client for the node that the flags select.
func FetchAPI[T any](c *cobra.Command, a APIArea, method func(*client.Client, context.Context) (T, error)) (result T, _ error) {
	at, err := HTTPClientOf(c)
	if err != nil {
		return result, err
	}
	return fetchFrom(c.Context(), at, a, method)
}

func fetchFrom[T any](ctx context.Context, at *HTTPClient, a APIArea, method func(*client.Client, context.Context) (T, error)) (result T, _ error) {
	if a.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, a.Timeout)
		defer cancel()
	}
	node, err := at.Versioned(a.ResponseBytesMax)
	if err == nil {
		result, err = method(node, ctx)
	}
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return result, a.errorOf(at.At, problem)
	}
	return result, at.WithExitCode(err)
}

// errorOf returns the error for a response with a status of 300 or more.
func (a APIArea) errorOf(address string, problem *api.Problem) error {
	if a.Explain != nil {
		if err := a.Explain(problem.Code, problem.Message); err != nil {
			return err
		}
	}
	switch {
	case slices.Contains(a.UsageCodes, problem.Code):
		return Usage("%s", problem.Message)
	case a.Advice[problem.Code] != "":
		return errors.New(problem.Message + "; " + a.Advice[problem.Code])
	case problem.Status == http.StatusNotFound && (problem.Code == "" || problem.Code == "unknown_route"):
		return fmt.Errorf("%s does not support %s; %w", address, a.Feature, ErrOlderRelease)
	case problem.Status == http.StatusRequestHeaderFieldsTooLarge:
		return errors.New("the key or name is too long for an HTTP request")
	case problem.Status == http.StatusServiceUnavailable:
		return &ExitError{ExitUnready, problem}
	}
	return problem
}

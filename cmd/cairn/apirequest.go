package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"cairn/engine/api"
	"cairn/engine/api/client"
)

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

// versioned returns a client of the node's /api/v1.
func (at *consoleClient) versioned(responseBytesMax int64) (*client.Client, error) {
	return client.New(client.Config{URL: at.base, User: at.login.user, Password: at.login.password, HTTP: at.client, ResponseBytesMax: responseBytesMax})
}

// call sends a request. The body is nil, a file as []byte, or a value for JSON. The result may be nil.
func (a apiArea) call(ctx context.Context, at *consoleClient, method, path string, body, result any) error {
	_, err := fetchFrom(ctx, at, a, func(node *client.Client, ctx context.Context) (any, error) {
		return nil, node.Do(ctx, method, path, body, result)
	})
	return err
}

// fetchAPI calls a method of the API's client for the node that the flags select.
func fetchAPI[T any](c *cobra.Command, a apiArea, method func(*client.Client, context.Context) (T, error)) (result T, _ error) {
	at, err := consoleOf(c)
	if err != nil {
		return result, err
	}
	return fetchFrom(c.Context(), at, a, method)
}

func fetchFrom[T any](ctx context.Context, at *consoleClient, a apiArea, method func(*client.Client, context.Context) (T, error)) (result T, _ error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	node, err := at.versioned(a.responseBytesMax)
	if err == nil {
		result, err = method(node, ctx)
	}
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return result, a.errorOf(at.at, problem)
	}
	return result, at.withExitCode(err)
}

// withExitCode gives an exit code to the client's error for a request that has not reached the node.
func (at *consoleClient) withExitCode(err error) error {
	switch {
	case errors.Is(err, client.ErrInvalidName):
		return usage("%w", err)
	case errors.As(err, new(*url.Error)):
		return unreachable("cairn's HTTP API", at.at, "--http", err)
	}
	return err
}

// errorOf returns the error for a response with a status of 300 or more.
func (a apiArea) errorOf(address string, problem *api.Problem) error {
	if a.explain != nil {
		if err := a.explain(problem.Code, problem.Message); err != nil {
			return err
		}
	}
	switch {
	case problem.Status == http.StatusNotFound && (problem.Code == "" || problem.Code == "unknown_route"):
		return fmt.Errorf("%s does not support %s; it may run an older release of cairn", address, a.feature)
	case problem.Status == http.StatusRequestHeaderFieldsTooLarge:
		return errors.New("the key or name is too long for an HTTP request")
	case problem.Status == http.StatusServiceUnavailable:
		return &exitError{exitUnready, problem}
	}
	return problem
}

package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"

	"cairn/engine/base/limits"
)

// query is a service's request to the same service on another node. The response is one JSON value. It
// follows the verdict, because it may be too large for a message.
type query struct {
	Name    string          `json:"name"`
	Request json.RawMessage `json:"request"`
}

// handler computes the response to a query.
type handler = func(request json.RawMessage) (any, error)

// Handle sets the function that responds to other nodes' queries with the given name. The node that
// asks has authorized its own client.
func (h *Host) Handle(name string, f func(request json.RawMessage) (any, error)) {
	h.handlers.Store(name, f)
}

// Decoded returns a function for Host.Handle that decodes the request for f.
func Decoded[Q any](f func(request Q) (any, error)) func(json.RawMessage) (any, error) {
	return func(encoded json.RawMessage) (any, error) {
		var request Q
		if err := json.Unmarshal(encoded, &request); err != nil {
			return nil, err
		}
		return f(request)
	}
}

// Query sends a query to another node, and decodes its response. The request may have about 60 KB
// as JSON. The error wraps errors.ErrUnsupported if that node's release does not know the query,
// and otherwise ErrUnreachable.
func (h *Host) Query(ctx context.Context, node int32, name string, request, response any) error {
	err := h.query(ctx, node, name, request, response)
	if err == nil || errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	return fmt.Errorf("%w: %w", ErrUnreachable, err)
}

// Response is one node's response to a query, or the error of Host.Query.
type Response[T any] struct {
	Node  int32
	Value T
	Err   error
}

// QueryOthers sends a query to the nodes concurrently, and returns their responses in that order.
// It omits this node.
func QueryOthers[T any](ctx context.Context, h *Host, nodes []int32, name string, request any) []Response[T] {
	others := slices.DeleteFunc(slices.Clone(nodes), func(node int32) bool { return node == h.cfg.NodeID })
	return QueryEach(others, func(node int32) (value T, _ error) {
		err := h.Query(ctx, node, name, request, &value)
		return value, err
	})
}

// QueryEach calls ask for the nodes concurrently, and returns the results in that order.
func QueryEach[T any](nodes []int32, query func(node int32) (T, error)) []Response[T] {
	all := make([]Response[T], len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() {
			value, err := query(node)
			all[i] = Response[T]{node, value, err}
		})
	}
	requests.Wait()
	return all
}

func (h *Host) query(ctx context.Context, node int32, name string, request, response any) error {
	encoded, err := json.Marshal(request)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	c, err := Dial(ctx, h.deps.Dial, node)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() }) // at the latest when this function returns
	if err := sendQuery(c, name, encoded); err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(c, limits.ServiceResponseBytesMax)).Decode(response)
}

// sendQuery sends the greeting, and reads the verdict.
func sendQuery(c net.Conn, name string, request json.RawMessage) error {
	if err := writeMessage(c, greeting{Query: &query{name, request}}); err != nil {
		return err
	}
	var v verdict
	switch err := readMessage(c, &v); {
	case err != nil:
		return err
	case v.Unsupported, strings.HasPrefix(v.Error, "invalid greeting"):
		return fmt.Errorf("query %s: %w", name, errors.ErrUnsupported)
	case v.Error != "":
		return errors.New(v.Error)
	}
	return nil
}

// serveQuery ignores write errors, which only mean that the other node has given up.
func (h *Host) serveQuery(c net.Conn, q *query) {
	f, ok := h.handlers.Load(q.Name)
	if !ok {
		_ = writeMessage(c, verdict{Error: "unknown query", Unsupported: true})
		return
	}
	response, err := f.(handler)(q.Request)
	if err != nil {
		_ = writeMessage(c, verdict{Error: err.Error()})
	} else if writeMessage(c, verdict{}) == nil {
		_ = json.NewEncoder(c).Encode(response)
	}
}

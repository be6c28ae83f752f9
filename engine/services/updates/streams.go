package updates

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/table"
)

// Each stream begins with its request as JSON. A file follows in the direction that the stream's name
// implies, and an installation ends with an installResult.
const (
	stateQuery    = "update-state"
	probeQuery    = "update-probe"
	progressQuery = "update-progress"
	copyStream    = "update-copy"
	installStream = "update-install"
	// streamTimeout allows the largest file on a slow card.
	streamTimeout   = 10 * time.Minute
	messageBytesMax = 8 << 10
)

type copyRequest struct {
	SHA256   string `json:"sha256"`
	Position int64  `json:"position"`
}

type installRequest struct {
	Job   string `json:"job"`
	Bytes int64  `json:"bytes"`
}

type installResult struct {
	Error     string `json:"error"`
	Permanent bool   `json:"permanent"`
}

func withStream(ctx context.Context, h *host.Host, node int32, name string, request any, use func(net.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	c, err := h.Stream(ctx, node, name)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() }) // at the latest when this function returns
	if _, err := c.Write(table.EncodeJSON(request)); err != nil {
		return err
	}
	return use(c)
}

// receive decodes a message, and returns what follows it.
func receive(c net.Conn, message any) (rest io.Reader, _ error) {
	decoder := json.NewDecoder(io.LimitReader(c, messageBytesMax))
	err := errors.Join(c.SetDeadline(time.Now().Add(streamTimeout)), decoder.Decode(message))
	return io.MultiReader(decoder.Buffered(), c), err
}

func copyFrom(ctx context.Context, h *host.Host, node int32, sum string, position int64, w io.Writer) error {
	return withStream(ctx, h, node, copyStream, copyRequest{sum, position}, func(c net.Conn) error {
		_, err := io.Copy(w, c)
		return err
	})
}

func (s files) serveCopy(c net.Conn) {
	var q copyRequest
	if _, err := receive(c, &q); err == nil && order.IsSum(q.SHA256) && q.Position >= 0 {
		_ = s.read(q.SHA256, q.Position, func(content io.Reader) error { // the leader sees what is missing
			_, err := io.Copy(c, content)
			return err
		})
	}
}

func installAt(ctx context.Context, h *host.Host, node int32, q installRequest, content io.Reader) error {
	return withStream(ctx, h, node, installStream, q, func(c net.Conn) error {
		if _, err := io.CopyN(c, content, q.Bytes); err != nil {
			return err
		}
		var result installResult
		switch _, err := receive(c, &result); {
		case err != nil || result.Error == "":
			return err
		case result.Permanent:
			return permanent{errors.New(result.Error)}
		}
		return errors.New(result.Error)
	})
}

func (m *machine) serveInstall(c net.Conn) {
	var q installRequest
	rest, err := receive(c, &q)
	if err != nil {
		return
	}
	var result installResult
	content := io.LimitReader(rest, q.Bytes)
	if err := m.install(q.Job, content); err != nil {
		_, result.Permanent = errors.AsType[permanent](err)
		result.Error = err.Error()
		_, _ = io.Copy(io.Discard, content) // the leader reads the result only after it has sent the file
	}
	_, _ = c.Write(table.EncodeJSON(result)) // without it, the leader asks for the node's state
}

package zkadmin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
)

// Dumper exports the tree and restores it, for the snapshot and restore commands.
type Dumper interface {
	// Snapshot exports the current tree in the given format. The caller must close the result.
	Snapshot(ctx context.Context, format string) (*Snapshot, error)
	// Restore replaces the tree with the content of r, which may be in any format that Snapshot
	// writes. A failed restore changes nothing. With lossless, it fails with the status 412 if it
	// would delete a client's znode, or overwrite its data or ACL.
	Restore(r io.Reader, lossless bool) (Restored, error)
}

// The formats that Dumper.Snapshot supports.
const (
	FormatZooKeeper  = "zookeeper"   // a ZooKeeper snapshot
	FormatCairn      = "cairn"       // a cairn backup
	FormatCairnUsers = "cairn-users" // a cairn backup that includes user accounts
)

// Snapshot is an exported tree.
type Snapshot struct {
	io.ReadCloser
	Zxid       int64
	Bytes      int64
	Nodes      int64
	Ephemerals int64 // ephemeral znodes omitted
}

// Restored is the result of a restore.
type Restored struct {
	Zxid       int64 // the tree's zxid after the restore
	Nodes      int
	Ephemerals int64 // ephemeral znodes of the source that were skipped
	Reserved   int   // znodes of the source under /cairn that were skipped
}

// Refusal is an error from a Dumper, with the HTTP status for the response.
type Refusal struct {
	Status int
	Err    error
}

// Error returns the cause's message.
func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.Err }

// privilegedCommand is a command that requires authorization, such as snapshot or restore
// (Commands.SnapshotCommand, RestoreCommand).
type privilegedCommand struct {
	name, method string
	// property is the system property that disables the command if it is "false".
	property string
	// run is nil if the command is not supported.
	run func(a *Admin, w http.ResponseWriter, r *http.Request)
}

var privilegedCommands = func() map[string]privilegedCommand {
	snapshot := privilegedCommand{"snapshot", http.MethodGet, "zookeeper.admin.snapshot.enabled", (*Admin).snapshot}
	restore := privilegedCommand{"restore", http.MethodPost, "zookeeper.admin.restore.enabled", (*Admin).restore}
	shed := privilegedCommand{"shed_connections", http.MethodPost, "", nil}
	return map[string]privilegedCommand{
		"snapshot": snapshot, "snap": snapshot, "restore": restore, "rest": restore, "shed_connections": shed, "shed": shed,
	}
}()

// servePrivileged runs a privileged command after the checks that ZooKeeper makes, in the same
// order: the HTTP method, whether the server is serving, authorization, and whether the command is
// enabled.
func (a *Admin) servePrivileged(w http.ResponseWriter, r *http.Request, c *privilegedCommand) {
	refuse := func(status int, format string, args ...any) {
		a.write(w, status, c.name, fmt.Sprintf(format, args...), nil)
	}
	switch {
	case r.Method != c.method:
		w.Header().Set("Allow", c.method)
		refuse(http.StatusMethodNotAllowed, "%s must be requested with %s", c.name, c.method)
		return
	case a.cfg.Dumper == nil || c.run == nil:
		refuse(http.StatusForbidden, "%s is not supported by this node", c.name)
		return
	}
	switch stats := a.source.Stats(); {
	case !stats.Serving:
		refuse(http.StatusOK, "%s", notServing)
		return
	case stats.ReadOnly:
		refuse(http.StatusServiceUnavailable, "this node is read-only: it has no quorum, and may be missing the latest writes")
		return
	}
	if status, reason := a.authorize(r); status != 0 {
		refuse(status, "%s", reason)
		return
	}
	if a.cfg.Properties[c.property] == "false" {
		refuse(http.StatusServiceUnavailable, "%s is disabled by %s", c.name, c.property)
		return
	}
	c.run(a, w, r)
}

// remoteOf returns the client's address, with an IPv4-mapped IPv6 address converted to IPv4.
func remoteOf(r *http.Request) netip.Addr {
	at, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr().Unmap().WithZone("")
}

// snapshot streams the tree in the format given by ?format=, by default ZooKeeper's. The response
// headers describe the snapshot. With ?streaming=false, the snapshot itself is not sent.
func (a *Admin) snapshot(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	format := query.Get("format")
	if format == "" {
		format = FormatZooKeeper
	}
	if format != FormatZooKeeper && format != FormatCairn && format != FormatCairnUsers {
		a.write(w, http.StatusBadRequest, "snapshot", fmt.Sprintf("unknown format %.32q: want %s, %s or %s", format, FormatZooKeeper, FormatCairn, FormatCairnUsers), nil)
		return
	}
	s, err := a.cfg.Dumper.Snapshot(r.Context(), format)
	if err != nil {
		a.writeDumpError(w, "snapshot", err)
		return
	}
	defer func() { _ = s.Close() }() // read-only, so a close error does not matter
	h := w.Header()
	h.Set("last_zxid", "0x"+strconv.FormatInt(s.Zxid, 16))
	h.Set("snapshot_size", strconv.FormatInt(s.Bytes, 10))
	h.Set("cairn_nodes", strconv.FormatInt(s.Nodes, 10))
	h.Set("cairn_ephemerals_left_out", strconv.FormatInt(s.Ephemerals, 10))
	if query.Get("streaming") == "false" {
		a.write(w, http.StatusOK, "snapshot", "", nil)
		return
	}
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.FormatInt(s.Bytes, 10))
	_, _ = io.Copy(w, s) // the client detects a short body by Content-Length
}

// restore restores the tree from the request body. ?lossless=true is cairn's addition.
func (a *Admin) restore(w http.ResponseWriter, r *http.Request) {
	done, err := a.cfg.Dumper.Restore(r.Body, r.URL.Query().Get("lossless") == "true")
	if err != nil {
		a.writeDumpError(w, "restore", err)
		return
	}
	a.write(w, http.StatusOK, "restore", "", object{
		{"last_zxid", done.Zxid}, {"nodes", done.Nodes}, {"ephemerals_left_out", done.Ephemerals}, {"reserved_left_out", done.Reserved},
	})
}

func (a *Admin) writeDumpError(w http.ResponseWriter, name string, err error) {
	status := http.StatusInternalServerError
	var refusal *Refusal
	if errors.As(err, &refusal) {
		status = refusal.Status
	}
	a.write(w, status, name, err.Error(), nil)
}

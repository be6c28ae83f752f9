package znodeapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/route"
)

// ZnodeExport is one line of an export. A parent comes before its children.
type ZnodeExport struct {
	Path      string       `json:"path" doc:"The path below the exported znode, which itself is /."`
	Data      *route.Bytes `json:"data,omitempty"`
	ACL       []ZnodeACE   `json:"acl,omitempty"`
	Container bool         `json:"container,omitempty" doc:"The znode is deleted with its last child."`
	TTL       route.Int64  `json:"ttl_ms,omitempty" doc:"The znode is deleted when it has had no children and no change for this long."`
}

// isSystem reports whether a znode is the root of a subtree that ZooKeeper or cairn maintains.
func isSystem(path string) bool { return path == "/zookeeper" || path == "/cairn" }

// exporter reads the types of znodes from the tree, because ZooKeeper's protocol does not show
// them.
type exporter struct{ ensemble *ensemble.Ensemble }

func (e exporter) serve(ctx context.Context, in *struct {
	Target
	SkipDenied bool `query:"skip_denied" doc:"Leave out the subtrees that the caller may not read, instead of failing."`
}, out *route.Stream[ZnodeExport],
) error {
	c, err := in.connect(ctx)
	if err == nil {
		_, err = c.stat(in.Path)
	}
	if err != nil {
		return err
	}
	return c.walk(in.Path, nil, func(at string, r *jute.GetDataResponse) error {
		switch {
		case at != in.Path && isSystem(at), r == nil && in.SkipDenied, r != nil && r.Stat.EphemeralOwner != 0:
			return errSkipSubtree
		case r == nil:
			return newError(jute.NoAuth, at)
		}
		var acl jute.GetACLResponse
		if err := c.read(jute.OpGetACL, at, &acl); errors.Is(err, jute.NoNode) {
			return errSkipSubtree
		} else if err != nil {
			return err
		}
		z := ZnodeExport{Path: path.Join("/", strings.TrimPrefix(at, in.Path)), Data: route.NewBytes(r.Data), ACL: encodeACL(acl.ACL)}
		if err := e.addType(&z, at, r.Stat.Czxid); err != nil {
			return err
		}
		return out.Send(z)
	})
}

// addType completes a znode that the caller has read. It returns errSkipSubtree if the znode has
// been deleted since.
func (e exporter) addType(z *ZnodeExport, at string, czxid int64) error {
	deleted := false
	err := e.ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) {
		_, stat, exists := t.Peek(at)
		deleted = !exists || stat.Czxid != czxid
		container, ttlMs := t.Expiry(at)
		z.Container, z.TTL = container, route.Int64(ttlMs)
	})
	if deleted {
		return errSkipSubtree
	}
	return err
}

// ZnodeImport is the result of an import.
type ZnodeImport struct {
	Created int32 `json:"created"`
	Updated int32 `json:"updated"`
	Skipped int32 `json:"skipped"`
}

type importInput struct {
	Target
	Existing string `query:"existing" default:"fail" enum:"fail,skip,overwrite" doc:"What to do with znodes that exist. The root, /, never causes a failure."`
	ACLs     bool   `query:"acls" default:"true" doc:"Apply the file's ACLs. Otherwise new znodes are open to everyone, and existing ones keep their ACLs."`
	DryRun   bool   `query:"dry_run" doc:"Check the file and count the changes, but write nothing."`
	RawBody  io.Reader
}

// importer runs one import at a time, because it holds the whole file in memory.
type importer struct {
	busy     chan struct{} // holds a value while an import runs
	features ZnodeFeatures
}

func (m *importer) serve(ctx context.Context, in *importInput) (ZnodeImport, error) {
	c, err := in.connect(ctx)
	if err != nil {
		return ZnodeImport{}, err
	}
	select {
	case m.busy <- struct{}{}:
		defer func() { <-m.busy }()
	case <-time.After(limits.ServiceWaitMax):
		return ZnodeImport{}, fmt.Errorf("another import is running: %w", host.ErrBusy)
	}
	file, err := route.ReadBody(in.RawBody)
	if err == nil {
		file, err = route.Text(file)
	}
	if err != nil {
		return ZnodeImport{}, err
	}
	p := plan{client: c, in: in, features: m.features, existed: map[string]bool{}}
	if err := eachLine(file, in, p.check); err != nil {
		return ZnodeImport{}, err
	}
	if len(p.existed) == 0 {
		return ZnodeImport{}, route.Invalid("the file has no znodes")
	}
	if in.DryRun {
		return p.counts, nil
	}
	b := &batch{client: c}
	if err = eachLine(file, in, func(op jute.Op, hasACL bool) error { return p.apply(b, op, hasACL) }); err == nil {
		err = b.flush()
	}
	return p.counts, after(b.written, err)
}

// eachLine calls f with the create operation for each line of an export. An error names the line,
// unless a write has caused it: that may belong to an earlier line, and names its znode.
func eachLine(file []byte, in *importInput, f func(op jute.Op, hasACL bool) error) error {
	number := 0
	for line := range bytes.Lines(file) {
		if number++; len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		op, hasACL, err := parseLine(line, in.Path, in.ACLs)
		if err == nil {
			err = f(op, hasACL)
		}
		if _, fromServer := errors.AsType[zooKeeperError](err); fromServer {
			return err
		} else if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	return nil
}

// parseLine returns the operation that creates a line's znode below root.
func parseLine(line []byte, root string, acls bool) (op jute.Op, hasACL bool, err error) {
	var z struct {
		ZnodeExport
		Error *route.Problem `json:"error"`
	}
	switch err := route.DecodeJSON(line, &z); {
	case err != nil:
		return op, false, err
	case z.Error != nil:
		return op, false, route.Invalid("the export is incomplete; it ended with the error %.300q", z.Error.Message)
	case !jute.ValidPath(z.Path):
		return op, false, invalidPath(z.Path)
	case !acls:
		z.ACL = nil
	}
	for _, e := range z.ACL {
		if i := slices.IndexFunc(e.Permissions, func(name string) bool { return !slices.Contains(permissions[:], name) }); i >= 0 {
			return op, false, route.Invalid("%.40q is not a permission; want one of %v", e.Permissions[i], permissions)
		}
		if e.Scheme == jute.SchemeDigest && strings.HasSuffix(e.ID, ":x") {
			return op, false, route.Invalid("the digest of %.100q is hidden: export again with the admin permission on that znode, or import with acls=false", e.ID)
		}
	}
	creation := ZnodeCreation{Path: path.Join(root, z.Path), Data: z.Data, ACL: z.ACL, Container: z.Container, TTL: z.TTL}
	op, err = creation.op()
	return op, len(z.ACL) > 0, err
}

// plan is what an import will do.
type plan struct {
	client
	in       *importInput
	features ZnodeFeatures
	existed  map[string]bool // for each znode of the file, whether it existed before the import
	counts   ZnodeImport
}

// check adds a line's znode to the plan.
func (p *plan) check(op jute.Op, _ bool) error {
	if _, repeated := p.existed[op.Path]; repeated {
		return route.Invalid("the znode %.200s appears twice", op.Path)
	}
	if size := encodedSize(&op); size > p.session.FrameBytesMax() {
		return route.WithStatus(http.StatusRequestEntityTooLarge, fmt.Errorf("the znode needs %d bytes, and jute.maxbuffer allows %d", size, p.session.FrameBytesMax()))
	}
	exists, err := p.exists(op.Path)
	switch {
	case err != nil:
		return err
	case !exists && op.TTL > 0 && !p.features.TTL:
		return route.Invalid("the znode %.200s has a TTL, which this cluster does not allow: set zookeeper.extendedTypesEnabled, or remove ttl_ms from the line", op.Path)
	case !exists:
		p.counts.Created++
	case p.in.Existing == "overwrite":
		p.counts.Updated++
	case p.in.Existing == "skip", op.Path == "/":
		p.counts.Skipped++
	default:
		return newError(jute.NodeExists, op.Path)
	}
	p.existed[op.Path] = exists
	return nil
}

// exists reports whether a znode exists. It fails if neither the file nor the tree has the parent.
func (p *plan) exists(at string) (bool, error) {
	parent := path.Dir(at)
	parentExisted, listed := p.existed[parent]
	if listed && !parentExisted {
		return false, nil
	}
	if _, err := p.stat(at); !errors.Is(err, jute.NoNode) {
		return true, ignore(err, jute.NoAuth)
	}
	if listed {
		return false, nil
	}
	_, err := p.stat(parent)
	if errors.Is(err, jute.NoNode) {
		return false, route.Errorf(http.StatusNotFound, "no_node", "the parent %.200s does not exist, and no earlier line creates it", parent)
	}
	return false, ignore(err, jute.NoAuth)
}

// apply writes a line's znode.
func (p *plan) apply(b *batch, op jute.Op, hasACL bool) error {
	switch {
	case !p.existed[op.Path]:
		return b.add(op)
	case p.in.Existing != "overwrite":
		return nil
	}
	// The ACL comes first, so that the old one never exposes the new data.
	setData := jute.Op{Type: jute.OpSetData, Path: op.Path, Data: op.Data, Version: -1}
	var current jute.GetACLResponse
	if !hasACL || p.read(jute.OpGetACL, op.Path, &current) == nil && slices.Equal(current.ACL, op.ACL) {
		return b.add(setData)
	}
	return b.addWithACL(setData, op.ACL)
}

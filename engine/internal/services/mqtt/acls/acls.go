// Package acls is the service that stores MQTT ACLs: their routes, their table in the site file and
// their backup. Package rights enforces them.
//
// It starts no goroutine, and writes nothing before the first ACL.
package acls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	v1 "cairn/engine/api"
	"cairn/engine/broker/catalog"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/auth/policy"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/servicekit/api"
	"cairn/engine/internal/servicekit/resource"
	"cairn/engine/internal/servicekit/service"
	"cairn/engine/internal/services/mqtt/rights"
	"cairn/engine/internal/storage/archive"
)

// aclsMax limits the table. One ACL with {user} serves any number of devices.
const aclsMax = 4096

type table struct {
	env   *service.Env
	store *metastore.Store
}

// selection is a query for ACLs. An empty field matches all.
type selection struct {
	User       string `query:"user" maxLength:"1000"`
	Permission string `query:"permission" enum:"allow,deny"`
	Operation  string `query:"operation" enum:"read,write"`
	Filter     string `query:"filter" maxLength:"1000" doc:"Only the ACLs with exactly this filter."`
}

// Open implements service.Open.
func Open(_ service.Config, env *service.Env) (service.Service, error) {
	t := table{env, metastore.New(env.Ensemble)}
	return service.Service{Routes: t.addRoutes, Backup: backup{rights.TablePath}, Kinds: []*resource.Kind{t.kind()}}, nil
}

func (t table) addRoutes(routes *api.Table) {
	route := func(id, method string, access api.Access, summary, description string) api.Route {
		return api.Route{ID: id, Method: method, Path: "/mqtt/acls", Tag: "MQTT", Access: access, Summary: summary, Description: description}
	}
	api.Handle(routes, route("listMQTTACLs", http.MethodGet, api.Viewers, "List MQTT ACLs", ""), t.list)
	api.Handle(routes, route("createMQTTACLs", http.MethodPost, api.Admins, "Create MQTT ACLs", "Creates all or none. Returns those that did not exist yet."), t.create)
	api.Handle(routes, route("deleteMQTTACLs", http.MethodDelete, api.Admins, "Delete a user's MQTT ACLs", "The parameter user is required. Returns the deleted ACLs."), t.remove)
}

func (t table) list(_ context.Context, s *selection) (v1.MQTTACLs, error) {
	var rows map[string][]byte
	if err := t.store.View(func(tree *znode.Tree) { rows = ownstate.Children(tree, rights.TablePath) }); err != nil {
		return v1.MQTTACLs{}, api.ChangeProblem(err)
	}
	found := t.newResult()
	is := func(want, have string) bool { return want == "" || want == have }
	for at, data := range rows {
		a, err := rights.Decode(at, data)
		if err != nil {
			return found, api.ChangeProblem(fmt.Errorf("cannot read %s, which a newer release may have written: %w", at, err))
		}
		if is(s.User, a.User) && is(s.Permission, a.Permission) && is(s.Operation, a.Operation) && is(s.Filter, a.Filter) {
			found.ACLs = append(found.ACLs, a)
		}
	}
	slices.SortFunc(found.ACLs, rights.Compare)
	return found, nil
}

func (t table) create(ctx context.Context, in *struct{ Body v1.NewMQTTACLs }) (v1.MQTTACLs, error) {
	result := t.newResult()
	wanted := slices.Compact(slices.SortedFunc(slices.Values(in.Body.ACLs), rights.Compare))
	for _, a := range wanted {
		if err := rights.Validate(a); err != nil {
			return result, api.Invalid("%v", err)
		}
	}
	err := t.change(ctx, func() (ops []jute.Op, err error) {
		count := 0
		result.ACLs = result.ACLs[:0]
		err = t.store.View(func(tree *znode.Tree) {
			for _, a := range wanted {
				at, data := rights.Encode(a)
				if put := ownstate.Put(tree, at, data); put != nil {
					ops, result.ACLs = append(ops, put...), append(result.ACLs, a)
				}
			}
			_, stat, _ := tree.Peek(rights.TablePath)
			count = int(stat.NumChildren) + len(result.ACLs)
		})
		if len(ops) > 0 && count > aclsMax {
			return nil, fmt.Errorf("the cluster would have %d MQTT ACLs, and the limit is %d: replace those of single devices with a filter that has {user}", count, aclsMax)
		}
		return ops, err
	})
	return result, err
}

func (t table) remove(ctx context.Context, s *selection) (result v1.MQTTACLs, _ error) {
	if s.User == "" {
		return result, api.Invalid("the parameter user is required")
	}
	err := t.change(ctx, func() (ops []jute.Op, err error) {
		result, err = t.list(ctx, s)
		for _, a := range result.ACLs {
			at, _ := rights.Encode(a)
			ops = append(ops, jute.Op{Type: jute.OpDelete, Path: at, Version: -1})
		}
		return ops, err
	})
	return result, err
}

// change writes one transaction, which it plans again after a concurrent change.
func (t table) change(ctx context.Context, plan func() ([]jute.Op, error)) error {
	// In a cluster without users, the routes for admins accept any local client.
	if t.enforced() && api.LacksAdminRole(ctx) {
		return api.Errorf(http.StatusForbidden, "forbidden", "ACLs are enforced, so changing them requires the role admin or the Unix socket")
	}
	for {
		if err := t.store.Sync(ctx); err != nil {
			return api.ChangeProblem(err)
		}
		err := t.store.Retry(ctx, func() error {
			ops, err := plan()
			if err != nil || len(ops) == 0 {
				return err
			}
			return t.store.Write(ctx, ops...)
		})
		if !errors.Is(err, catalog.ErrNodeExists) && !errors.Is(err, catalog.ErrNoNode) {
			return api.ChangeProblem(err)
		}
	}
}

func (t table) enforced() bool {
	p, _ := t.env.Security.Effective()
	return p.ACLs == policy.Required
}

func (t table) newResult() v1.MQTTACLs {
	return v1.MQTTACLs{ACLs: []v1.MQTTACL{}, Enforced: t.enforced()}
}

// backup is the service's ownstate.Part.
type backup struct{ ownstate.Table }

// Validate implements ownstate.Part.
func (b backup) Validate(z archive.Znode) error {
	if err := b.Table.Validate(z); err != nil {
		return err
	}
	_, err := rights.Decode(z.Path, z.Data)
	return err
}

// Merge implements ownstate.Part. As for Kafka, a backup that has any ACL replaces all of them.
func (b backup) Merge(s *ownstate.State, m *archive.Manifest, tree *znode.Tree) error {
	saved := ownstate.RowsOf(m.State, rights.TablePath)
	err := b.Table.Merge(s, m, tree)
	for _, name := range ownstate.RowsOf(b.Read(tree), rights.TablePath).Keys() {
		if saved.Any() && saved[name] == nil {
			s.Delete(rights.TablePath + "/" + name)
		}
	}
	return err
}

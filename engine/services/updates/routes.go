package updates

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/control/rollout"
	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/status"
)

// uploadTimeout allows the largest file over a link of 500 kbit/s.
const uploadTimeout = 30 * time.Minute

func (u *updates) addRoutes(t *route.Table) {
	newRoute := route.Route{Path: "/cluster/update", Tag: "The image", Access: route.Admins}.With
	r := newRoute("getClusterUpdate", http.MethodGet, "", "Describe the last rolling upgrade of the image", "")
	r.Access = route.Viewers
	route.Handle(t, r, func(ctx context.Context, _ *struct{}) (v1.ClusterUpdate, error) { return u.describe(ctx), nil })
	r = newRoute("uploadClusterUpdate", http.MethodPost, "/files", "Store an update file on this node", "Each machine checks the signature before it installs the file.")
	r.BodyBytesMax, r.Timeout, r.Consumes = fileBytesMax, uploadTimeout, []string{status.UpdateType}
	route.Handle(t, r, u.upload)
	route.Handle(t, newRoute("startClusterUpdate", http.MethodPut, "", "Update all machines, one at a time", "The upgrade stops if a machine rolls back."), u.put)
	route.Handle(t, newRoute("cancelClusterUpdate", http.MethodDelete, "", "Update no further machine", ""), u.delete)
}

// available returns an error unless this node runs the image.
func (u *updates) available() error {
	if u.env.Appliance == nil {
		return rollout.NoImage(u.node)
	}
	return nil
}

func (u *updates) describe(ctx context.Context) v1.ClusterUpdate {
	j := u.current.Load()
	out := v1.ClusterUpdate{State: j.State, Version: j.version(), Text: j.Cause}
	if err := u.available(); err != nil {
		out.Unavailable = err.Error()
	}
	if j.State != v1.UpdateRunning {
		return out
	}
	out.Text = "the cluster currently has no leader"
	switch s := u.env.Ensemble.Status(); {
	case !s.Serving:
	case int32(s.Leader) == u.node:
		out.Text = *u.progress.Load()
	case u.env.Host.Query(ctx, int32(s.Leader), progressQuery, nil, &out.Text) != nil:
		out.Text = "the cluster's leader is not responding"
	}
	return out
}

func (u *updates) upload(_ context.Context, in *struct{ RawBody io.Reader }) (v1.UpdateFile, error) {
	defer func() { _, _ = io.Copy(io.Discard, in.RawBody) }() // a browser reads the response only after it has sent the file
	if err := u.available(); err != nil {
		return v1.UpdateFile{}, route.WithStatus(http.StatusConflict, err)
	}
	if len(u.files.sizes()) >= filesMax { // uploads that no upgrade has followed
		u.files.keepOnly(u.current.Load().Files)
	}
	f, err := u.files.store(in.RawBody)
	switch {
	case errors.Is(err, bundle.ErrFormat), errors.Is(err, bundle.ErrTruncated):
		return f, route.Invalid("%v", err)
	case errors.Is(err, errNoSpace):
		return f, route.Errorf(http.StatusInsufficientStorage, "no_space", "%v", err)
	}
	return f, err
}

func (u *updates) put(ctx context.Context, in *struct{ Body v1.ClusterUpdateRequest }) (route.None, error) {
	next := job{ClusterUpdateRequest: in.Body}
	if err := next.validate(); err != nil {
		return route.None{}, route.Invalid("%v", err)
	}
	if err := u.available(); err != nil {
		return route.None{}, route.WithStatus(http.StatusConflict, err)
	}
	for _, f := range next.Files {
		if u.files.sizes()[f.SHA256] != int64(f.Bytes) {
			return route.None{}, route.Invalid("upload the file for %.40s to this node first", f.Board)
		}
	}
	return route.None{}, route.ChangeProblem(u.start(ctx, next))
}

func (u *updates) delete(ctx context.Context, _ *struct{}) (route.None, error) {
	return route.None{}, route.ChangeProblem(u.change(ctx, func(j *job) error {
		if j.State == v1.UpdateRunning || j.failed() {
			j.State, j.Cause = v1.UpdateCancelled, cmp.Or(j.Cause, "an admin at the site has cancelled the update")
		}
		return nil
	}))
}

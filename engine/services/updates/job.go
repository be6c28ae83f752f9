package updates

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"

	v1 "cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/control/metastore"
	"cairn/engine/control/rollout"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
)

// job is one rolling upgrade. The last one stays in the znode /cairn/secret/update/job, which backups
// omit.
type job struct {
	v1.ClusterUpdateRequest
	ID string `json:"id"`
	// Serial and Blobs are those of an order. Serial is 0 for uploaded files.
	Serial int64        `json:"serial,omitempty"`
	Blobs  []order.Blob `json:"blobs,omitempty"`
	State  string       `json:"state"`
	Cause  string       `json:"cause,omitempty"`
	// Attempts lists the node of each installation that has begun, in order.
	Attempts []int32 `json:"attempts,omitempty"`
}

var errReplaced = errors.New("the update was cancelled or replaced")

func newStore(env *service.Env) *table.Table[job] {
	return &table.Table[job]{Ensemble: env.Ensemble, Path: znode.PathSecret + "/update", Single: "job", Encode: table.EncodeJSON[job], Decode: table.DecodeJSON[job]}
}

func (j *job) version() string {
	if len(j.Files) == 0 {
		return ""
	}
	return j.Files[0].Version
}

func (j *job) failed() bool { return j.State == v1.UpdateFailed || j.State == v1.UpdateRolledBack }

func (j *job) boards() (boards []string) {
	for _, f := range j.Files {
		boards = append(boards, f.Board)
	}
	return boards
}

func (j *job) validate() error {
	if len(j.Files) == 0 || len(j.Files) > filesMax {
		return fmt.Errorf("an update has 1 to %d files", filesMax)
	}
	for i, f := range j.Files {
		switch {
		case !order.IsSum(f.SHA256) || f.Bytes < 1 || f.Bytes > fileBytesMax:
			return fmt.Errorf("each update file needs its SHA-256, and has at most %d MiB", fileBytesMax>>20)
		case f.Version != j.version():
			return errors.New("all update files must have the same version")
		case slices.Index(j.boards(), f.Board) < i:
			return fmt.Errorf("two update files are for %.40s", f.Board)
		}
	}
	_, err := rollout.ParseWindow(j.Window)
	return err
}

// change modifies the latest job, which is the zero value if there is none.
func (u *updates) change(ctx context.Context, modify func(*job) error) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	return u.store.Update(ctx, func(rows table.Rows) (c table.Change[job], err error) {
		j, _ := table.DecodeJSON[job]("", rows[""].Data)
		err = modify(&j)
		if j.ID != "" {
			c.Put = map[string]job{"": j}
		}
		return c, err
	})
}

// start stores a job, unless the same one runs. Only an order replaces a running job, and only that
// of another order.
func (u *updates) start(ctx context.Context, next job) error {
	next.ID, next.State = rand.Text(), v1.UpdateRunning
	return u.change(ctx, func(j *job) error {
		running, ordered := j.State == v1.UpdateRunning, next.Serial != 0
		switch {
		case ordered && j.Serial == next.Serial:
		case running && !ordered && slices.Equal(j.Files, next.Files):
			j.Window = next.Window
		case running && (!ordered || j.Serial == 0):
			return route.Errorf(http.StatusConflict, "update_running", "the update to version %s is in progress; `cairn cluster update --cancel` stops it", j.version())
		default:
			*j = next
		}
		return nil
	})
}

// Order implements service.Updates.
func (u *updates) Order(ctx context.Context, serial int64, body *order.Body) (v1.ClusterUpdate, error) {
	if u.current.Load().Serial == serial {
		return u.describe(ctx), nil
	}
	next := job{ClusterUpdateRequest: *body.Update, Serial: serial, Blobs: body.Blobs}
	refusal := next.validate()
	if u.env.Appliance == nil {
		refusal = errors.New("this site does not run the cairn image; update it with its package manager or with Helm")
	}
	if refusal == nil {
		err := u.start(ctx, next)
		return u.describe(ctx), err
	}
	return v1.ClusterUpdate{State: v1.UpdateFailed, Text: refusal.Error()}, u.CancelOrder(ctx)
}

// CancelOrder implements service.Updates.
func (u *updates) CancelOrder(ctx context.Context) error {
	return u.change(ctx, func(j *job) error {
		if j.Serial != 0 && j.State == v1.UpdateRunning {
			j.State, j.Cause = v1.UpdateCancelled, "an order has cancelled the update"
		}
		return nil
	})
}

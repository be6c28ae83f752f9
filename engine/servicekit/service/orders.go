package service

import (
	"context"
	"errors"
	"io"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/resource"
)

// This file has the types of Service.Offers through which a fleet's orders use other services.

// SiteJob is a site file from an order.
type SiteJob struct {
	api.SiteRequest
	// Attached has the parts of each model, by its SHA-256.
	Attached map[string][][]byte
	// Adjust, if not nil, may take changes out of each plan before they are checked.
	Adjust func(_ *resource.Plan, owned resource.Record)
}

// ApplySite compares or applies a site file with full access. Unlike the result, the changes have
// secrets. An error with the HTTP status 503 is temporary.
type ApplySite func(context.Context, SiteJob) (api.SitePlan, []*resource.Change, error)

// SupportBundle returns the cluster's diagnostics as a .tar.gz of at most bytesMax. It needs neither a
// quorum nor a disk.
type SupportBundle func(ctx context.Context, bytesMax int) ([]byte, error)

// SupportFile is a service's part of a support bundle. It describes the whole cluster, and must have
// no secrets and no records.
type SupportFile struct {
	Name string
	Read func(context.Context) ([]byte, error)
	// Authorize, if not nil, can refuse a caller whom the routes for admins accept.
	Authorize func(context.Context) error
}

// Updates drives rolling upgrades of the image.
type Updates interface {
	// Order starts the upgrade of the order with this serial unless it has begun, and returns its
	// state. It replaces that of an earlier order. An error is temporary.
	Order(ctx context.Context, serial int64, body *order.Body) (api.ClusterUpdate, error)
	// CancelOrder stops the upgrade, if an order has started it.
	CancelOrder(context.Context) error
	// Running reports whether any upgrade is in progress.
	Running() bool
}

// ErrBlobMissing means that retrying a download is futile.
var ErrBlobMissing = errors.New("the centre no longer has the file")

// Centre is a site's link to the centre of its fleet. Each call logs in on a new connection.
type Centre interface {
	Probe(context.Context) error
	// Download writes a blob from a position on, which is a multiple of order.ChunkBytes. It calls
	// Write once for each chunk, and does not verify the SHA-256.
	Download(ctx context.Context, b order.Blob, position int64, w io.Writer) error
}

// SiteDigest identifies the resources that the last site file has left, except the given one.
type SiteDigest func(except string) (string, error)

// Lockouts knows the users whom the cluster now refuses something that has worked.
type Lockouts interface {
	// Describe returns a sentence for each such user.
	Describe(context.Context) map[string]string
	// Forget accepts a user's lockout, also one that no refusal has shown yet.
	Forget(ctx context.Context, user string) error
}

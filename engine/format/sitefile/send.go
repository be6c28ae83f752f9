package sitefile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"cairn/engine/api"
)

// Route is the path of the site file in the HTTP API.
const Route = "/site-file"

// Call sends a request to a node, as client.Client.Do does.
type Call func(ctx context.Context, method, path string, body, result any) error

// Send completes the request with the file's tables, and with the models that the node lacks. If the
// node refuses the file, the error wraps an Error.
func (f *File) Send(ctx context.Context, call Call, q api.SiteRequest) (api.SitePlan, error) {
	q.Tables = f.Tables
	plan, err := f.post(ctx, call, q, nil)
	if err == nil && plan.NeededFiles != nil {
		plan, err = f.post(ctx, call, q, plan.NeededFiles)
	}
	if err == nil && plan.NeededFiles != nil {
		err = errors.New("the cluster's models have changed meanwhile: try again")
	}
	if plan.Faults != nil {
		err = errors.Join(err, f.Explain(plan.Faults))
	}
	return plan, err
}

// Explain returns an error that has the line of each fault, or nil. It wraps an Error.
func (f *File) Explain(faults []api.SiteFault) (err error) {
	for _, fault := range faults {
		err = errors.Join(err, f.explain(fault))
	}
	return err
}

func (f *File) post(ctx context.Context, call Call, q api.SiteRequest, sums []string) (plan api.SitePlan, err error) {
	parts := [][]byte{nil}
	for _, sum := range slices.Compact(slices.Sorted(slices.Values(sums))) {
		content, err := f.readModel(f.models[sum], sum)
		if err != nil {
			return plan, f.errorAt(f.models[sum].path+"."+FileKey, err)
		}
		parts, q.Files = append(parts, content), append(q.Files, int64(len(content)))
	}
	if parts[0], err = json.Marshal(q); err == nil {
		err = call(ctx, http.MethodPost, Route, slices.Concat(parts...), &plan)
	}
	return plan, err
}

func (f *File) explain(fault api.SiteFault) error {
	path, err := "", errors.New(fault.Message)
	if fault.Table >= 0 && int(fault.Table) < len(f.paths) {
		path = f.paths[fault.Table] + "." + fault.Key
	}
	if missing := f.Kept[path]; missing != nil {
		err = fmt.Errorf("%w (%w)", err, missing)
	}
	return f.errorAt(path, err)
}

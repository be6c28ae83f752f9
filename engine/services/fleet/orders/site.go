package orders

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/fleet/trial"
)

// site implements trial.Site for the file of one order.
type site struct {
	*Runner
	body   *order.Body
	models map[string][][]byte // downloaded, and not stored yet
}

// submit compares or applies the file, and downloads the models that the cluster lacks.
func (s *site) submit(ctx context.Context, dryRun, withLosses bool) (v1.SitePlan, []*resource.Change, error) {
	tables, err := s.withLink(s.body.Site.Tables)
	if err != nil {
		return v1.SitePlan{}, nil, err
	}
	job := service.SiteJob{
		SiteRequest: v1.SiteRequest{Tables: tables, AllowLoss: s.body.Site.AllowLoss, DryRun: dryRun}, Attached: s.models,
		Adjust: func(p *resource.Plan, owned resource.Record) {
			p.Spare(linkID)
			if len(tables) == 1 && tables[0].Kind == linkID {
				p.HoldUnlisted(owned)
			}
			if !withLosses {
				p.HoldLosses()
			}
		},
	}
	plan, changes, err := s.applySite(ctx, job)
	if err != nil || plan.NeededFiles == nil {
		return plan, changes, err
	}
	if err := s.download(ctx, plan.NeededFiles); err != nil {
		return plan, nil, err
	}
	job.Attached = s.models
	return s.applySite(ctx, job)
}

func (s *site) applySite(ctx context.Context, job service.SiteJob) (v1.SitePlan, []*resource.Change, error) {
	plan, changes, err := offer.Find[service.ApplySite](s.env.Offers)(ctx, job)
	if err != nil && route.ProblemOf(err).Status == http.StatusConflict {
		err = trial.Refuse("%v", err)
	}
	return plan, changes, err
}

// accepted turns a plan that does not apply into an error.
func accepted(plan v1.SitePlan, changes []*resource.Change, err error) ([]*resource.Change, error) {
	var causes []string
	for _, f := range plan.Faults {
		causes = append(causes, f.Message)
	}
	for _, c := range plan.Changes {
		if c.Blocked {
			causes = append(causes, fmt.Sprintf("the change of %s needs --allow-loss (%s)", c.Resource, c.Loss))
		}
	}
	switch {
	case err != nil:
		return nil, err
	case causes != nil:
		return nil, trial.Refuse("%.1000s", strings.Join(causes, "; "))
	case plan.NeededFiles != nil:
		return nil, errors.New("the cluster's models have changed meanwhile")
	}
	return changes, nil
}

// Apply implements trial.Site.
func (s *site) Apply(ctx context.Context, withLosses bool) error {
	_, err := accepted(s.submit(ctx, false, withLosses))
	if err != nil {
		return err
	}
	s.models = nil
	for _, user := range s.revoked() {
		err = errors.Join(err, s.lockouts().Forget(ctx, user))
	}
	return err
}

// Problems implements trial.Site.
func (s *site) Problems(ctx context.Context) (map[string][]resource.Problem, error) {
	all := map[string][]resource.Problem{linkID: nil, trial.Clients: s.lockedOut(ctx)}
	if err := s.link.Probe(ctx); err != nil {
		all[linkID] = []resource.Problem{{Text: "no new connection reaches the centre: " + err.Error()}}
	}
	for _, k := range s.env.Kinds() {
		if k.Trial == nil || k.Trial.Problems == nil {
			continue
		}
		byName, err := k.Trial.Problems(ctx)
		if err != nil {
			return nil, fmt.Errorf("check each %s: %w", k.Name, err)
		}
		for name, problems := range byName {
			all[k.ID(name)] = problems
		}
	}
	return all, nil
}

// Restore implements trial.Site. Going back may itself count as a loss, for example by dropping a topic
// that the order has added to an uplink.
func (s *site) Restore(ctx context.Context, t v1.SiteTable) error {
	k, err := resource.Find(s.env.Kinds(), t.Kind)
	if err != nil {
		return trial.Refuse("%v", err)
	}
	if have, err := k.Read(ctx); err != nil || have[t.Name] == nil {
		return err
	}
	if t.Kind == linkID && trial.IsRefusal(s.testLink(ctx, t.Values)) {
		return trial.Refuse("only its new settings reach the centre")
	}
	_, err = accepted(s.applySite(ctx, service.SiteJob{
		SiteRequest: v1.SiteRequest{Tables: []v1.SiteTable{t}, AllowLoss: []string{k.ID(t.Name)}}, Adjust: (*resource.Plan).HoldUnlisted,
	}))
	return err
}

func (s *site) download(ctx context.Context, sums []string) error {
	if s.models == nil {
		s.models = map[string][][]byte{}
	}
	var total int64
	for _, sum := range slices.Compact(slices.Sorted(slices.Values(sums))) {
		i := slices.IndexFunc(s.body.Blobs, func(b order.Blob) bool { return b.SHA256 == sum })
		if i < 0 {
			return trial.Refuse("the site does not have the model with the SHA-256 %s: give its file", sum)
		}
		total += s.body.Blobs[i].Bytes
		if total > s.modelBytesMax {
			return trial.Refuse("this site accepts %d MiB of new models in one order", s.modelBytesMax>>20)
		}
		file, err := s.downloadModel(ctx, s.body.Blobs[i])
		if err != nil {
			return err
		}
		s.models[sum] = file
	}
	return nil
}

// downloadModel continues after an interruption, for as long as each connection makes progress.
func (s *site) downloadModel(ctx context.Context, b order.Blob) (resource.File, error) {
	content, sum := bytes.NewBuffer(make([]byte, 0, max(b.Bytes, 0))), sha256.New()
	for position := int64(0); position < b.Bytes; position = int64(content.Len()) {
		switch err := s.link.Download(ctx, b, position, io.MultiWriter(content, sum)); {
		case errors.Is(err, service.ErrBlobMissing):
			return nil, trial.Refuse("download a model: %v", err)
		case err != nil && int64(content.Len()) == position:
			return nil, fmt.Errorf("download a model: %w", err)
		}
	}
	if fmt.Sprintf("%x", sum.Sum(nil)) != b.SHA256 {
		return nil, trial.Refuse("a model at the centre does not have the SHA-256 of the order")
	}
	return slices.Collect(slices.Chunk(content.Bytes(), resource.FilePartBytes)), nil
}

package transform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"cairn/engine/internal/services/transform/child"
	"cairn/engine/internal/services/transform/models"
	"cairn/engine/limits"
)

// Errors of the methods for models.
var (
	ErrNoModel      = errors.New("no such model")
	ErrInvalidModel = errors.New("invalid model")
	ErrModelInUse   = errors.New("the model is in use")
)

// Model describes a stored model.
type Model = models.Model

// OwnerOf returns the user to whom a model belongs.
func OwnerOf(m *Model) Creator { return Creator{User: m.Owner, ID: m.OwnerID} }

// Uses reports whether the transform has a step for the named model.
func (s *Spec) Uses(model string) bool {
	return s.Outline != nil && slices.Contains(s.Outline.Models(), model)
}

// Models returns all models by name.
func (n *Node) Models(ctx context.Context) (map[string]Model, error) {
	open, end, err := n.owner(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	all, _, err := models.Store(open).List(ctx)
	return all, err
}

// PutModel validates a file in a child, and stores it. A replacement keeps the model's owner, and must
// fit the transforms that use it.
func (n *Node) PutModel(ctx context.Context, c *Caller, name string, body io.Reader, transforms []Spec) (Model, error) {
	if err := take(ctx, n.uploads); err != nil { // before the body is read, so that one file is in memory
		return Model{}, err
	}
	defer func() { <-n.uploads }()
	file, err := io.ReadAll(body)
	if err == nil && len(file) == 0 {
		err = fmt.Errorf("%w: the file is empty", ErrInvalidModel)
	}
	if err != nil {
		return Model{}, err
	}
	open, end, err := n.owner(ctx)
	if err != nil {
		return Model{}, err
	}
	defer end()
	all, _, err := models.Store(open).List(ctx)
	if err == nil {
		_, err = placeModel(c, name, int64(len(file)), all) // another user's transforms must not show in an error
	}
	if err != nil {
		return Model{}, err
	}
	info, err := n.checkModel(ctx, c, name, file, transforms)
	if err != nil {
		return Model{}, err
	}
	return models.Store(open).Change(ctx, name, file, func(all map[string]Model) (Model, error) {
		m, err := placeModel(c, name, int64(len(file)), all)
		m.Features, m.Outputs, m.Operators, m.Uploaded = info.Features, info.Outputs, info.Operators, n.deps.Clock.Now().Wall.UnixMilli()
		return m, err
	})
}

// placeModel returns a model with the owner that an upload gives it, or refuses the upload.
func placeModel(c *Caller, name string, size int64, all map[string]Model) (Model, error) {
	old, exists := all[name]
	owned := 0
	for other, m := range all {
		if other != name {
			size += m.Bytes
		}
		if c.Owns(OwnerOf(&m)) {
			owned++
		}
	}
	switch {
	case exists && !c.Owns(OwnerOf(&old)):
		return Model{}, fmt.Errorf("%w: model %s belongs to another user; choose another name", ErrDenied, name)
	case size > limits.ModelsBytesMax:
		return Model{}, fmt.Errorf("%w: all models together may have %d MiB; delete one first", ErrTooMany, limits.ModelsBytesMax>>20)
	case exists:
		return Model{Owner: old.Owner, OwnerID: old.OwnerID}, nil
	case len(all) >= limits.ModelsMax:
		return Model{}, fmt.Errorf("%w: a cluster can have %d models; delete one first", ErrTooMany, limits.ModelsMax)
	case !c.Admin && owned >= limits.ModelsPerUserMax:
		return Model{}, fmt.Errorf("%w: a user who is not an admin can have %d models; delete one first", ErrTooMany, limits.ModelsPerUserMax)
	}
	return Model{Owner: c.User, OwnerID: c.ID}, nil
}

func (n *Node) checkModel(ctx context.Context, c *Caller, name string, file []byte, transforms []Spec) (info child.ModelInfo, err error) {
	err = n.withHelper(ctx, func(p *child.Process) error {
		p.AddModelPart(int64(len(file)), file)
		if info, err = p.LoadModel(name); err != nil {
			return err
		}
		for i := range transforms {
			s := &transforms[i]
			if !s.Uses(name) {
				continue
			}
			if err := p.Define(s.Text, s.From); isFault(err) && !c.Owns(s.Creator) {
				return child.Refusal("it does not fit another user's transform that uses it")
			} else if err != nil {
				return fmt.Errorf("it does not fit the transform from %s to %s: %w", s.From, s.To, err)
			}
		}
		return nil
	})
	if isFault(err) {
		err = fmt.Errorf("%w: %w", ErrInvalidModel, err)
	}
	return info, err
}

// DeleteModel deletes a model that none of the transforms uses.
func (n *Node) DeleteModel(ctx context.Context, c *Caller, name string, transforms []Spec) error {
	if err := take(ctx, n.uploads); err != nil {
		return err
	}
	defer func() { <-n.uploads }()
	open, end, err := n.owner(ctx)
	if err != nil {
		return err
	}
	defer end()
	plan := func(all map[string]Model) (Model, error) {
		if m, exists := all[name]; !exists || !c.Owns(OwnerOf(&m)) {
			return Model{}, fmt.Errorf("%w: %.200s", ErrNoModel, name)
		}
		if slices.ContainsFunc(transforms, func(s Spec) bool { return s.Uses(name) }) {
			return Model{}, fmt.Errorf("%w: delete or update the transforms that use %s first", ErrModelInUse, name)
		}
		return Model{}, nil
	}
	all, _, err := models.Store(open).List(ctx)
	if err == nil {
		_, err = plan(all) // a refused request must neither create the topic nor end another change
	}
	if err == nil {
		_, err = models.Store(open).Change(ctx, name, nil, plan)
	}
	return err
}

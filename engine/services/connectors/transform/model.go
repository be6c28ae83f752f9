package transform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/resource"
	"cairn/engine/services/connectors/transform/child"
	"cairn/engine/services/connectors/transform/models"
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
	release, err := n.uploads.acquire(ctx, c) // before the body is read, so that few files are in memory
	if err != nil {
		return Model{}, err
	}
	defer release()
	file, err := resource.ReadFile(body)
	if err == nil && len(file) == 0 {
		err = fmt.Errorf("%w: the file is empty", ErrInvalidModel)
	}
	if err != nil {
		return Model{}, err
	}
	return n.StoreModel(ctx, c, name, file, transforms)
}

// StoreModel is PutModel for a file that is in memory already, and that CheckModel has accepted.
func (n *Node) StoreModel(ctx context.Context, c *Caller, name string, file resource.File, transforms []Spec) (Model, error) {
	open, end, err := n.owner(ctx)
	if err != nil {
		return Model{}, err
	}
	defer end()
	all, _, err := models.Store(open).List(ctx)
	if err == nil {
		_, err = ownedModel(c, name, file.Size(), all) // another user's transforms must not show in an error
	}
	if err != nil {
		return Model{}, err
	}
	info, err := n.checkModel(ctx, c, name, file, transforms)
	if err != nil {
		return Model{}, err
	}
	return n.changeModel(ctx, open, name, file, func(all map[string]Model) (Model, error) {
		m, err := ownedModel(c, name, file.Size(), all)
		m.Features, m.Outputs, m.Operators, m.Uploaded = info.Features, info.Outputs, info.Operators, n.deps.Clock.Now().Wall.UnixMilli()
		return m, err
	})
}

// changeModel makes one change at a time, because each one ends the transaction of the one before.
func (n *Node) changeModel(ctx context.Context, open opener, name string, file resource.File, plan func(map[string]Model) (Model, error)) (Model, error) {
	if err := take(ctx, n.changing); err != nil {
		return Model{}, err
	}
	defer func() { <-n.changing }()
	return models.Store(open).Change(ctx, name, file, plan)
}

// ownedModel returns a model with the owner that an upload gives it, or refuses the upload.
func ownedModel(c *Caller, name string, size int64, all map[string]Model) (Model, error) {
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

func (n *Node) checkModel(ctx context.Context, c *Caller, name string, file resource.File, transforms []Spec) (info child.ModelInfo, err error) {
	err = n.withHelper(ctx, c, func(p *child.Process) error {
		size := file.Size()
		for _, part := range file {
			p.AddModelPart(size, part)
		}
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
		_, err = n.changeModel(ctx, open, name, nil, plan)
	}
	return err
}

// DownloadModel writes a model's file. What it has written is valid only if it succeeds.
func (n *Node) DownloadModel(ctx context.Context, name string, w io.Writer) error {
	open, end, err := n.owner(ctx)
	if err != nil {
		return err
	}
	defer end()
	var unwritten error
	err = readModel(ctx, open, name, func(_ int64, part []byte) {
		if unwritten == nil {
			_, unwritten = w.Write(part)
		}
	})
	return errors.Join(err, unwritten)
}

// readModel calls visit with the size of a model's file and each of its parts, which is borrowed.
func readModel(ctx context.Context, store models.Store, name string, visit func(size int64, part []byte)) error {
	all, _, err := store.List(ctx)
	if err != nil {
		return err
	}
	m, exists := all[name]
	if !exists {
		return fmt.Errorf("%w: %.200s", ErrNoModel, name)
	}
	return store.Read(ctx, name, m, func(part []byte) { visit(m.Bytes, part) })
}

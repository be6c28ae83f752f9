package transform

import (
	"context"
	"fmt"

	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/transform/child"
	"cairn/engine/internal/services/transform/models"
)

// CheckPlanned validates a transform whose topics, creator and models need not exist yet, and changes
// nothing. files has the parts of the models that are about to be stored, by name. A fault is a
// *task.SettingError.
func (n *Node) CheckPlanned(ctx context.Context, s *Spec, others []Spec, files map[string][][]byte) error {
	if err := n.checkUpgraded(); err != nil {
		return err
	}
	if err := s.checkCycle(others); err != nil {
		return err
	}
	open, end, err := n.owner(ctx)
	if err != nil {
		return err
	}
	defer end()
	err = n.withHelper(ctx, &Caller{Admin: true}, func(p *child.Process) error {
		if err := p.Define(s.Text, s.From); err != nil {
			return err
		}
		for _, name := range s.Outline.Models() {
			if err := loadPlanned(ctx, p, open, name, files[name]); err != nil {
				return fmt.Errorf("model %s: %w", name, err)
			}
		}
		return nil
	})
	if isFault(err) {
		return task.Invalid(s.textSetting, "%v", err)
	}
	return err
}

// loadPlanned gives a child a model's new file or, if that is nil, the stored one.
func loadPlanned(ctx context.Context, p *child.Process, store models.Store, name string, file models.File) (err error) {
	for _, part := range file {
		p.AddModelPart(file.Size(), part)
	}
	if file == nil {
		err = readModel(ctx, store, name, p.AddModelPart)
	}
	if err == nil {
		_, err = p.LoadModel(name)
	}
	return err
}

// CheckModel validates a file as PutModel does, and changes nothing.
func (n *Node) CheckModel(ctx context.Context, name string, file models.File, transforms []Spec) error {
	err := n.checkUpgraded()
	if err == nil {
		_, err = n.checkModel(ctx, &Caller{Admin: true}, name, file, transforms)
	}
	return err
}

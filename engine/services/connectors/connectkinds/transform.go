package connectkinds

import (
	"context"
	"errors"

	"cairn/engine/auth/policy"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform"
	"cairn/engine/services/connectors/transform/steps"
)

// transforms adds the rules of transforms to those of all connectors.
type transforms struct {
	connectors
	deps Deps
	node *transform.Node
	typ  *task.Type
}

func (a transforms) kind() *resource.Kind {
	k := a.connectors.kind()
	k.Resolve, k.NamedLoss, k.Check, k.Put = a.resolve, a.loss, a.check, a.put
	k.Trial = nil // a transform has state, so its old settings do not undo a change
	return k
}

// specOf returns as much of a transform's definition as is valid.
func specOf(typ *task.Type, values resource.Values) transform.Spec {
	config, _ := typ.Parse(values, false)
	s, _ := transform.SpecOf(config)
	return s
}

// plannedSpecs returns the transforms of a state, except for the named one.
func plannedSpecs(state resource.State, except string) (specs []transform.Spec) {
	typ := transform.Type(nil)
	for name, values := range state[transform.TypeName] {
		if name != except {
			specs = append(specs, specOf(typ, values))
		}
	}
	return specs
}

func (a transforms) resolve(name string, have, want resource.Values) error {
	if want[transform.CreatorIDSetting] != "" {
		return resource.Invalid(transform.CreatorIDSetting, "each cluster sets this itself: remove this line")
	}
	return a.connectors.resolve(name, have, want)
}

func (a transforms) loss(name string, have, want resource.Values) string {
	switch before, after := a.running(name, have), a.running(name, want); {
	case want == nil:
	case before.From != after.From:
		return "another input discards the position and the state"
	case before.Text != after.Text && (before.Outline == nil || after.Outline == nil || !after.Outline.KeepsStateOf(before.Outline)):
		return "the new steps write the open windows early, or discard the state of another step"
	}
	return a.connectors.loss(have, want)
}

// running is like specOf, but has the defaults with which a stored transform would run. New steps
// end those of release 6, which can move a window whose own settings stay the same.
func (a transforms) running(name string, values resource.Values) transform.Spec {
	s := specOf(a.typ, values)
	if s.Outline != nil && a.runtime.KeepsFormerDefaults(name, values) {
		s.Outline, _ = steps.OutlineFormer(s.Text) // nil counts as a loss
	}
	return s
}

func (a transforms) check(ctx context.Context, run *resource.Run, c *resource.Change) error {
	if err := a.checkAmongOthers(ctx, run, c); err != nil || !changesSettings(c) {
		return err
	}
	s := specOf(a.typ, c.Want)
	if run.After["topic"][s.From] == nil {
		return resource.Invalid(transform.FromSetting, "topic %s does not exist: add the table [topic.%[1]q]", s.From)
	}
	if user := s.Creator.User; user != "" && run.After["user"][user] == nil {
		return resource.Invalid("creator.user", "user %q does not exist", user)
	}
	files := map[string][][]byte{}
	for _, name := range s.Outline.Models() {
		model := run.After[modelTable][name]
		if model == nil {
			return resource.Invalid(transform.StepsSetting, "there is no model %s: add the table [model.%[1]q]", name)
		}
		files[name] = run.Files[model[resource.FileKey]]
	}
	if _, err := a.checkIn(run.After, c.Name, &s); err != nil {
		return table.FaultsOf(err)
	}
	may, err := a.checkIn(run.Before, c.Name, &s)
	if errors.Is(err, policy.ErrStarting) {
		return err
	} else if err != nil {
		return resource.Invalid("", "%v; %s", err, resource.TwoSteps)
	}
	if err := a.checkNewOutputs(ctx, run, &s); err != nil {
		return err
	}
	schemas, err := a.plannedSchemas(ctx, run.Before, may)
	if err != nil {
		return err
	}
	return table.FaultsOf(a.node.CheckPlanned(ctx, &s, files, schemas))
}

// plannedSchemas returns the schemas that a creator will find.
func (a transforms) plannedSchemas(ctx context.Context, state resource.State, may permits) (lookup.Reader, error) {
	if a.deps.PlanSchemas == nil {
		return lookup.None{}, nil
	}
	return a.deps.PlanSchemas(ctx, state, may)
}

func (a transforms) put(ctx context.Context, _ *resource.Run, c *resource.Change) error {
	config := a.configOf(c.Name, c.Want)
	if caller := (transform.Caller{Creator: transform.CreatorIn(config)}); caller.User != "" && changesSettings(c) {
		if err := a.node.Enroll(ctx, &caller); err != nil {
			return err
		}
		config[transform.CreatorIDSetting] = caller.ID
	}
	return a.connectors.put(ctx, c, config)
}

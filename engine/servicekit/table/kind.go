package table

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/settings"
)

// Kinds returns the value of service.Service.Kinds. The kind hides, keeps and compares the secrets.
func (s *Settings) Kinds() []*resource.Kind {
	return []*resource.Kind{{
		Name: s.Schema.Name, Single: s.Single != "", Stage: resource.Reporting, Read: s.describe, Resolve: s.resolve,
		Secret: func(_ resource.Values, key string) bool { return s.Schema.IsSecret(key) },
		Loss:   s.loss, Identity: s.Identity, Check: s.check, Put: s.apply, Trial: &resource.Trial{Reveal: s.reveal},
		Delete: func(ctx context.Context, _ *resource.Run, c *resource.Change) error {
			_, err := s.Delete(ctx, c.Name)
			return err
		},
	}}
}

func (s *Settings) loss(have, want resource.Values) string {
	switch {
	case want == nil:
		return s.Loss
	case s.UpdateLoss != nil:
		return s.UpdateLoss(have, want)
	}
	return ""
}

func (s *Settings) describe(context.Context) (map[string]resource.Values, error) {
	all, err := s.All()
	for _, values := range all {
		for key := range resource.Compact(values) {
			if s.Schema.IsSecret(key) {
				values[key] = resource.Hidden
			}
		}
	}
	return all, err
}

func (s *Settings) reveal(name string, _ resource.Values) (resource.Values, error) {
	all, err := s.All()
	return all[name], err
}

// complete is unmask with the errors of a site file.
func (s *Settings) complete(name string, want resource.Values) (next resource.Values, changed []string, _ error) {
	next, changed, err := s.unmask(name, want)
	return next, changed, FaultsOf(err)
}

// Replace is like Put, but Hidden keeps a stored secret.
func (s *Settings) Replace(ctx context.Context, name string, want resource.Values) error {
	next, _, err := s.unmask(name, want)
	if err != nil {
		return err
	}
	for key, value := range want {
		next[key] = cmp.Or(next[key], value) // Put refuses a mask for which no secret is stored
	}
	return s.Put(ctx, name, next)
}

// unmask validates the values, and returns them with the stored secrets in place of Hidden, and the
// keys that change. A stored secret never goes to another destination, where the caller could read
// it. An address may itself be a secret.
func (s *Settings) unmask(name string, want resource.Values) (next resource.Values, changed []string, _ error) {
	all, err := s.All()
	if err != nil {
		return nil, nil, err
	}
	next, kept := maps.Clone(want), ""
	for key, value := range want {
		if value == resource.Hidden {
			next[key], kept = all[name][key], max(kept, key)
		}
	}
	_, changed, err = s.compare(name, all[name], next)
	for _, key := range changed {
		if kept != "" && (s.Schema.IsSecret(key) || settings.Find(s.Schema.Settings, key).Destination) {
			return nil, nil, settings.Invalid(kept, "give this secret again, because %s has changed", key)
		}
	}
	if err == nil && len(changed) > 0 {
		err = s.admit(name, next)
	}
	for _, e := range settings.SettingErrors(err) {
		e.Message = settings.Redact(s.Schema.Settings, next, e.Message)
	}
	return next, changed, err
}

func (s *Settings) resolve(name string, have, want resource.Values) error {
	_, changed, err := s.complete(name, want)
	for _, key := range resource.Keys(have, want) {
		if have != nil && !slices.Contains(changed, key) {
			want[key] = have[key]
		}
	}
	return err
}

func (s *Settings) check(_ context.Context, run *resource.Run, c *resource.Change) error {
	all, err := s.All()
	names := maps.Clone(run.After[s.Schema.Name])
	maps.Copy(names, all)
	if c.Have == nil && len(names) > s.CountMax {
		return resource.Invalid("", "the cluster would have %d of these before any is removed, and the limit is %d", len(names), s.CountMax)
	}
	return err
}

func (s *Settings) apply(ctx context.Context, _ *resource.Run, c *resource.Change) error {
	next, _, err := s.complete(c.Name, c.Want)
	if err != nil {
		return err
	}
	return s.Put(ctx, c.Name, next)
}

// FaultsOf turns the errors about settings into faults, and returns any other error as it is.
func FaultsOf(err error) error {
	var faults []error
	for _, e := range settings.SettingErrors(err) {
		faults = append(faults, resource.Invalid(strings.Replace(e.Setting, settings.TypeKey, "type", 1), "%s", e.Message))
	}
	if faults == nil {
		return err
	}
	return errors.Join(faults...)
}

// Package settingskind adapts to the site file any resource that is a set of settings.Setting values, but
// no connector. It hides, keeps and compares the secrets, so that a service supplies only its store.
//
// It has no state and starts no goroutine.
package settingskind

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"cairn/engine/internal/servicekit/resource"
	"cairn/engine/internal/servicekit/settings"
)

// Store is a service's store. Its values include the secrets.
type Store struct {
	// Table is the kind's name. A CountMax of 1 makes it resource.Kind.Single.
	Table    string
	CountMax int
	Settings func() []settings.Setting
	// All reads this node's copy of the tree, without blocking.
	All func() (map[string]resource.Values, error)
	// Changed validates next, and returns the keys whose meaning differs from old, which may be nil.
	Changed func(name string, old, next resource.Values) ([]string, error)
	Put     func(ctx context.Context, name string, values resource.Values) error
	Delete  func(ctx context.Context, name string) error
	// Loss describes a deletion.
	Loss string
}

// Kinds returns the value of service.Service.Kinds.
func (s Store) Kinds() []*resource.Kind {
	return []*resource.Kind{{
		Name: s.Table, Single: s.CountMax == 1, Stage: resource.Reporting, Read: s.read, Resolve: s.resolve, Secret: s.isSecret,
		Loss: resource.OnDeletion(s.Loss), Check: s.check, Put: s.put,
		Delete: func(ctx context.Context, _ *resource.Run, c *resource.Change) error { return s.Delete(ctx, c.Name) },
	}}
}

// isSecret is also true for a setting of a later release.
func (s Store) isSecret(_ resource.Values, key string) bool {
	setting := settings.Find(s.Settings(), key)
	return setting == nil || setting.Secret
}

func (s Store) read(context.Context) (map[string]resource.Values, error) {
	all, err := s.All()
	for _, values := range all {
		for key := range resource.Compact(values) {
			if s.isSecret(nil, key) {
				values[key] = resource.Hidden
			}
		}
	}
	return all, err
}

// complete returns the values with the stored secrets in place of Hidden, and the keys that change. A
// stored secret never goes to another destination, where the caller could read it. An address may
// itself be a secret.
func (s Store) complete(name string, want resource.Values) (next resource.Values, changed []string, _ error) {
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
	changed, err = s.Changed(name, all[name], next)
	for _, key := range changed {
		if kept != "" && (s.isSecret(nil, key) || settings.Find(s.Settings(), key).Destination) {
			return nil, nil, resource.Invalid(kept, "give this secret again, because %s has changed", key)
		}
	}
	for _, e := range settings.SettingErrors(err) {
		e.Message = settings.Redact(s.Settings(), next, e.Message)
	}
	return next, changed, FaultsOf(err)
}

func (s Store) resolve(name string, have, want resource.Values) error {
	_, changed, err := s.complete(name, want)
	for _, key := range resource.Keys(have, want) {
		if have != nil && !slices.Contains(changed, key) {
			want[key] = have[key]
		}
	}
	return err
}

func (s Store) check(_ context.Context, run *resource.Run, c *resource.Change) error {
	all, err := s.All()
	names := maps.Clone(run.After[s.Table])
	if maps.Copy(names, all); c.Have == nil && len(names) > s.CountMax {
		return resource.Invalid("", "the cluster would have %d of these before any is removed, and the limit is %d", len(names), s.CountMax)
	}
	return err
}

func (s Store) put(ctx context.Context, _ *resource.Run, c *resource.Change) error {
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

package link

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"cairn/engine/broker/catalog"
	"cairn/engine/ensemble/jute"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/feature"
	"cairn/engine/internal/servicekit/service"
	"cairn/engine/internal/storage/archive"
)

const (
	tablePath = "/cairn/secret/fleet"
	// Path is the znode with the settings.
	Path = tablePath + "/link"
	// StatusQuery asks a node for the result of its reports. Each release that can report responds
	// within StatusTimeout.
	StatusQuery   = "fleet-status"
	StatusTimeout = 2 * time.Second
)

// ErrOlderRelease means that a node must be upgraded before the cluster can report.
var ErrOlderRelease = errors.New("the cluster cannot report yet")

// Store reads and writes the cluster's settings. It has no state, so each service may have its own.
type Store struct {
	env  *service.Env
	tree *metastore.Store
}

// NewStore returns the store of a node.
func NewStore(env *service.Env) Store { return Store{env, metastore.New(env.Ensemble)} }

// Get returns the current settings, or nil if there is no link. It needs a quorum.
func (s Store) Get(ctx context.Context) (Settings, error) {
	data, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	return Decode(data)
}

func (s Store) read(ctx context.Context) ([]byte, error) {
	if err := s.tree.Sync(ctx); err != nil {
		return nil, err
	}
	return s.tree.Read(Path)
}

// Put replaces the settings, and writes nothing if none has changed. The error may be that of
// Settings.Parse, or wrap ErrOlderRelease.
func (s Store) Put(ctx context.Context, settings Settings) error {
	if _, err := settings.Parse(); err != nil {
		return err
	}
	data, err := s.read(ctx)
	if err != nil {
		return err
	}
	if current, _ := Decode(data); current.Changed(settings) == nil { // invalid data is replaced
		return nil
	}
	if err := s.checkReleases(ctx); err != nil {
		return err
	}
	return s.write(ctx, metastore.Upsert(Path, settings.encode())...)
}

// Delete ends the reports. It writes nothing if there is no link.
func (s Store) Delete(ctx context.Context) error {
	data, err := s.read(ctx)
	if err == nil && data != nil {
		err = s.write(ctx, jute.Op{Type: jute.OpDelete, Path: Path, Version: -1})
	}
	if errors.Is(err, catalog.ErrNoNode) {
		return nil
	}
	return err
}

// write returns once this node's subscribers have the change: they get it before the tree is unlocked.
func (s Store) write(ctx context.Context, ops ...jute.Op) error {
	err := s.tree.WriteIdempotent(ctx, ops...)
	if err == nil {
		s.tree.PersistCommit(ctx, tablePath)
		_, err = s.read(ctx)
	}
	return err
}

// checkReleases refuses a cluster with a node that would send no reports as the leader. It accepts
// offline nodes, since a site with a broken machine must be able to report that.
func (s Store) checkReleases(ctx context.Context) error {
	if err := s.env.Cluster.MayStoreSecrets(); err != nil {
		return fmt.Errorf("%w: %w", ErrOlderRelease, err)
	}
	status, err := s.env.Cluster.AwaitStatus(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	nodes := make(feature.Nodes, len(status.Members))
	var pending sync.WaitGroup
	for i, m := range status.Members {
		nodes[i] = s.env.Features.Nodes().Node(int32(m.Server))
		nodes[i].Online = m.Alive
		if m.Server == s.env.Ensemble.Status().Box || !m.Alive {
			continue
		}
		pending.Go(func() {
			err := s.env.Host.Ask(ctx, int32(m.Server), StatusQuery, 0, new(any))
			nodes[i] = nodes[i].Probed(feature.Fleet, !errors.Is(err, errors.ErrUnsupported))
		})
	}
	pending.Wait()
	if err := nodes.Require(feature.Fleet, feature.OnlineNodes); err != nil {
		return fmt.Errorf("%w: %w", ErrOlderRelease, err)
	}
	return nil
}

// Backup returns the link's part of a backup. A restored cluster reports as the same site.
func Backup() ownstate.Part { return backup{tablePath} }

type backup struct{ ownstate.Table }

// Validate implements ownstate.Part.
func (b backup) Validate(z archive.Znode) error {
	if z.Path != Path {
		return ownstate.ErrForeign
	}
	settings, err := Decode(z.Data)
	if err == nil {
		_, err = settings.Parse()
	}
	return err
}

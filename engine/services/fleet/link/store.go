package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/feature"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
)

const (
	// Path is the znode with the settings.
	Path = remotekafka.FleetPath
	// StatusQuery asks a node for the result of its reports. Each release that can report responds
	// within StatusTimeout.
	StatusQuery   = "fleet-status"
	StatusTimeout = 2 * time.Second
)

// ErrOlderRelease means that a node must be upgraded before the cluster can report.
var ErrOlderRelease = errors.New("the cluster cannot report yet")

// NewStore returns the table of the cluster's settings. A change may fail with ErrOlderRelease. A
// restored cluster reports as the same site.
func NewStore(env *service.Env) *table.Settings {
	s := table.SingleSettings(env, Path, Type())
	s.MayPut = func(ctx context.Context) error { return checkReleases(ctx, env) }
	s.Loss = "ends the reports, and deletes the site's copy of its login"
	s.Identity = []string{"site"}
	s.UpdateLoss = func(have, want map[string]string) string {
		if have[order.KeysSetting] != "" && want[order.KeysSetting] == "" {
			return "makes the site ignore its owner's orders"
		}
		return outbound.TLSLoss(have, want)
	}
	s.Admit = func(_ string, values map[string]string) error {
		stored, _ := s.All() // the write fails too
		if err := env.Require(feature.Orders2, feature.KnownNodes); err != nil && values[fleet.SilenceSetting] != "" && stored[""][fleet.SilenceSetting] == "" {
			return fmt.Errorf("%w: %w", ErrOlderRelease, err)
		}
		if values[order.KeysSetting] == "" || stored[""][order.KeysSetting] != "" {
			return nil
		}
		if err := env.Require(feature.Orders, feature.KnownNodes); err != nil { // an older leader would not even report
			return fmt.Errorf("%w: %w", ErrOlderRelease, err)
		}
		return nil
	}
	return s
}

// checkReleases refuses a cluster with a node that would send no reports as the leader. It accepts
// offline nodes, since a site with a broken machine must be able to report that.
func checkReleases(ctx context.Context, env *service.Env) error {
	if err := env.Cluster.MayStoreSecrets(); err != nil {
		return fmt.Errorf("%w: %w", ErrOlderRelease, err)
	}
	status, err := env.Cluster.AwaitStatus(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	var online []int32
	for _, m := range status.Members {
		if m.Alive {
			online = append(online, int32(m.Server))
		}
	}
	nodes := feature.Nodes{env.Features.Nodes().Node(int32(env.Ensemble.Status().NodeID))}
	for _, r := range host.QueryOthers[any](ctx, env.Host, online, StatusQuery, 0) {
		node := env.Features.Nodes().Node(r.Node)
		node.Online = true
		nodes = append(nodes, node.Probed(feature.Fleet, !errors.Is(r.Err, errors.ErrUnsupported)))
	}
	if err := nodes.Require(feature.Fleet, feature.OnlineNodes); err != nil {
		return fmt.Errorf("%w: %w", ErrOlderRelease, err)
	}
	return nil
}

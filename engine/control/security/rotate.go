package security

import (
	"context"
	"time"

	"cairn/engine/control/accounts"
)

// sitesTimeout limits the wait for the sites' reports. The sites are unconfirmed after that.
const sitesTimeout = 5 * time.Second

// SetSites sets the function that tells a CA rotation about the sites that report to this cluster.
func (s *Service) SetSites(list func(context.Context) []accounts.Site) { s.sites.Store(&list) }

// RotateCA takes one step of a CA rotation.
func (s *Service) RotateCA(ctx context.Context, q accounts.RotationRequest) (accounts.Rotation, error) {
	var sites []accounts.Site
	if list := s.sites.Load(); list != nil {
		limited, cancel := context.WithTimeout(ctx, sitesTimeout)
		defer cancel()
		sites = (*list)(limited)
	}
	return s.deps.Accounts.RotateCA(ctx, q, func(ctx context.Context) (accounts.Members, error) {
		nodes, err := s.surveyAll(ctx, plan{})
		return accounts.Members{Offline: offline(nodes), Silent: checkReported(nodes), Sites: sites}, err
	})
}

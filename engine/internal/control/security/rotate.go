package security

import (
	"context"

	"cairn/engine/internal/control/accounts"
)

// RotateCA takes one step of a CA rotation. The release that introduced the security policy also
// introduced the rotation, so checkSupported applies to both.
func (s *Service) RotateCA(ctx context.Context, q accounts.RotationRequest) (accounts.Rotation, error) {
	return s.deps.Accounts.RotateCA(ctx, q, func(ctx context.Context) (accounts.Members, error) {
		nodes, err := s.surveyAll(ctx, nil)
		return accounts.Members{Offline: offline(nodes), Unsupported: s.checkSupported(nodes)}, err
	})
}

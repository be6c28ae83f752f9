// Package adminapi has the routes of the HTTP API for the security policy, the CA, the scrub, and
// full backups. They are authorized by role.
//
// The package has no state and starts no goroutine.
package adminapi

import (
	"errors"
	"net/http"

	"cairn/engine/broker/scrub"
	"cairn/engine/control/accounts"
	"cairn/engine/control/backup"
	"cairn/engine/control/security"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/storage/backup/archive"
)

// routes has the components that the handlers manage.
type routes struct{ *service.Env }

// Open implements service.Open.
func Open(_ service.Config, env *service.Env) (service.Service, error) {
	return service.Service{Routes: routes{env}.add, Findings: routes{env}.unfinishedTopics}, nil
}

func (n routes) add(t *route.Table) {
	n.addSecurityRoutes(t)
	n.addScrubRoutes(t)
	n.addTimeRoutes(t)
	n.addBackupRoutes(t)
}

// problemOf gives a status to the error of a change. It returns nil for nil.
func problemOf(err error) error {
	switch {
	case errors.Is(err, security.ErrNoQuorum), errors.Is(err, accounts.ErrNoQuorum), errors.Is(err, accounts.ErrUnknownOutcome):
		return route.WithStatus(http.StatusServiceUnavailable, err)
	case errors.Is(err, scrub.ErrInvalid), errors.Is(err, archive.ErrDamaged), errors.Is(err, archive.ErrEncrypted):
		return route.WithStatus(http.StatusBadRequest, err)
	case errors.Is(err, backup.ErrDisabled):
		return route.WithStatus(http.StatusForbidden, err)
	}
	return route.ChangeProblem(err)
}

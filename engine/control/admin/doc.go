// Package admin has the HTTP routes outside /api/v1 with which operators read a cluster's status,
// and ZooKeeper's AdminServer commands. Every other change of a cluster is a route of /api/v1.
//
// Each function returns routes for package httpserver, which authenticates the caller. Once users
// exist, reading a status requires the viewer role. Until then, any client may read it.
//
// The package has no state and starts no goroutine.
package admin

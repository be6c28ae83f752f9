// Package api has the JSON bodies of a node's HTTP API that the node and the command line share:
// those of the cluster's status, records, log entries, connectors, transforms and audit trails.
// [cairn/engine/api/client] sends them. A node's /api/v1/openapi.json describes every route.
//
// A field's tag doc explains the field, and its other tags constrain it; the OpenAPI document is
// generated from them. Later releases may add fields, so name the fields in struct literals.
//
// The package is pure, and imports only the standard library.
//
// This layer is what programs outside the node may import:
//
//	client       the Go client of /api/v1
//	example      a program that uses the client
//	fleet        the reports of sites: their format, their topics and the states they imply
//	fleet/order  the format of signed orders, of their replies and of their files
package api

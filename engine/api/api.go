// Package api has the JSON bodies of a node's HTTP API that the node and the command line share:
// those of the cluster's status, records, log entries, connectors, transforms and audit trails.
// [cairn/engine/api/client] sends them. A node's /api/v1/openapi.json describes every route.
//
// A field's tag doc explains the field, and its other tags constrain it; the OpenAPI document is
// generated from them. Later releases may add fields, so name the fields in struct literals.
//
// The package is pure, and imports only the standard library.
package api

// Prefix is the path below which a node serves the API.
const Prefix = "/api/v1"

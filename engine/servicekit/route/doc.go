// Package route is the core of the HTTP API under /api/v1: the route table, authentication, login
// sessions, request validation, errors, pagination and streams. The services add the routes, with
// [Handle], [HandleStream] and [HandleDownload]. The OpenAPI document is generated from their
// types.
//
// A request passes these steps (serve.go):
//
//  1. The HTTP server's gate authenticates the caller, and checks the role that the route requires.
//  2. A route that uses Kafka or ZooKeeper takes a lease from package host. That fails if none of
//     the server's own listeners would accept the caller, and limits the number of such requests.
//  3. The parameters and the body are validated against their schemas, and decoded (input.go).
//  4. The handler runs. Its clients have the caller's rights, so it authorizes nothing itself.
//
// The table is built on the first request, and a route's schemas on the first request for that
// route. The package starts no goroutine, and must not know any particular route except those for
// login sessions and OpenAPI.
package route

// Package identity holds the keys with which machines authenticate each other over mutual TLS.
//
//   - Each machine has its own key pair, and the cluster keeps a list of the public keys. There is
//     no CA and nothing expires, because the clocks of edge machines are often wrong.
//   - A cluster has one join secret, which an operator copies to a new machine. The key derived
//     from that secret authorizes only the request to join.
//
// The package opens no connections, and must not depend on the protocols that run over them.
package identity

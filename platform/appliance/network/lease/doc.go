// Package lease implements the protocols by which a machine obtains an IP address.
//
//   - Client4 is a DHCPv4 client (RFC 2131), and Client6 a DHCPv6 client (RFC 8415).
//   - Claim acquires an address while no server responds: the address of the last lease, or a
//     link-local address (RFC 3927).
//
// All three are pure state machines. They take the time, the received packets and a random source,
// and return the packets to send, so a test can simulate days in an instant. They start no
// goroutine and open no socket.
package lease

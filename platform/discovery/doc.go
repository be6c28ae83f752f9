// Package discovery finds other machines and their services, announces this machine's services, and
// waits for a network that is not up yet.
//
//   - DialContext and Lookup work as in package net, but also resolve .local names by multicast DNS
//     (mDNS, RFC 6762).
//   - Browse finds the services of a type (DNS-SD, RFC 6763). Announce responds when others browse.
//   - Listen and Await wait until a name or an address of this machine exists, and report what is
//     missing.
//
// The package exists because a static Go binary queries only DNS, which normally cannot resolve
// .local names. The system resolver (/etc/hosts, DNS) gets a head start of 100 ms. Then mDNS is
// queried too, and the first result wins.
//
// Any host on the network can respond to an mDNS query. A response is therefore only a hint where
// to connect, and never authenticates a peer. The package validates responses and bounds the memory
// that they can use.
//
// Sockets on port 5353 are bound to the multicast group, so they steal no unicast packets from
// Avahi or systemd-resolved. When such a program is running, the package sends queries but no
// responses, because a host should have one responder (RFC 6762, section 15). hashicorp/mdns builds
// the DNS-SD records. Its server is not used: it responds only by unicast, which firewalls drop and
// the RFC forbids.
//
// Goroutines run only during a query or a connection attempt, and for each Announcer until it is
// closed. The package must not depend on the protocol of a connection.
package discovery

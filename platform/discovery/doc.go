// Package discovery finds other machines and their services, announces this one's, and waits for a
// network that is not up yet.
//
//   - DialContext and Lookup work as in package net, but also resolve .local names, by multicast
//     DNS (RFC 6762).
//   - Browse finds the services of a kind (DNS-SD, RFC 6763). Announce answers when others browse.
//   - Listen and Await wait until a name or an address of this machine exists, and report what is
//     missing.
//
// It exists because a static Go binary asks only DNS, which normally does not know .local names.
// The system's resolver (/etc/hosts, DNS) gets a head start of 100 ms; then multicast DNS is asked
// too, and the first answer counts.
//
// Anybody on the network can answer a multicast question. An answer is therefore only a hint where
// to connect, never a reason to trust. The package checks answers before it uses them, and bounds
// the memory that they can take.
//
// Sockets on port 5353 are bound to the multicast group, so they take no unicast packets from Avahi
// or systemd-resolved. Beside such a program the package sends queries but no responses, because a
// host should have one responder (RFC 6762, section 15). hashicorp/mdns builds the DNS-SD records.
// Its server is not used: it responds by unicast only, which a firewall drops and the RFC forbids.
//
// Goroutines run only while a question or a connection attempt is under way, and for each
// Announcer until it is closed. The package must not know the protocol of a connection.
package discovery

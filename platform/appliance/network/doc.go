// Package network configures the network interfaces of the appliance.
//
// By default, every wired interface requests addresses by DHCP and uses the kernel's IPv6
// autoconfiguration (SLAAC). Settings can give an interface static addresses, VLANs or an MTU.
//
// The package is a reconciliation loop. After every change it runs three steps:
//
//  1. observe reads the kernel's current state;
//  2. want and plan, which are pure, compute the desired state and the steps to reach it;
//  3. apply performs the steps. Each step prints as the equivalent ip command.
//
// An interface may therefore appear late, lose carrier or be changed by another program. Pulling a
// cable removes no addresses: they stay until their lease expires, and another interface in the
// same network takes over the traffic (failover.go).
//
// With several networks, traffic avoids a gateway that does not respond (gateway.go, routes.go) and
// a dead path behind one (detour.go). Responses leave where their requests arrived (replies.go). An
// uplink-only interface accepts no connections (filter.go), and a silent one is reset (stall.go).
//
// The goroutine that calls Run owns a Network's state. The goroutines that read sockets pass what
// they read to it. The package must not depend on what runs on the network.
package network

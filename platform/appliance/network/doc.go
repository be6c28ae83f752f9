// Package network connects a machine whose only program is cairn.
//
// Without settings, every wired card asks for addresses by DHCP and takes part in IPv6
// autoconfiguration, which the kernel does. Settings give a card fixed addresses, VLANs or an MTU.
//
// It works in three steps, again whenever something changes:
//
//  1. observe reads what the kernel has;
//  2. want and plan, which are pure, decide what it is to have, and by which steps;
//  3. apply carries out the steps. Each prints as the ip command that would do the same.
//
// So a card may come later, lose its link or be changed by somebody else. Nothing here is removed
// because a cable is pulled: addresses stay until their lease ends. Another card in the same
// network takes over the traffic (failover.go).
//
// A Network is driven by the goroutine that calls Run. The goroutines that read sockets hand it what
// they read. The package must not know what runs on the network.
package network

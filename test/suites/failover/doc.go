// Package failover tests an uplink on a machine with two networks, whose cable, gateway and path
// fail in turn. The test process configures the network as the disk image does, and the routers are
// network namespaces. Run it as root with `test/check/suite failover`.
package failover

// Package hardware boots the disk image on varied virtual hardware: other disk controllers and
// network cards, several disks, Secure Boot and legacy BIOS. It needs root:
//
//	go test -tags hardware -count=1 -timeout 1h ./test/suites/hardware -run TestDisks
//
// The tests run in network, mount and process namespaces of their own, so no virtual machine
// reaches another network or outlives the run. The image is built once per run. With
// -hardware.built DIR it is built into DIR, and later runs reuse what they find there.
//
// A machine keeps one CPU busy, so tests with a single machine run in parallel. On a computer that
// has other work, pass -parallel 1.
package hardware

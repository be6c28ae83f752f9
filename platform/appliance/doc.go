// Package appliance runs cairn as the only program of a machine that boots the cairn disk image.
// The kernel starts cairn as PID 1. There are no other processes, no shell, and no root file system
// other than the initramfs. So this package does the work of an init system, and then runs the
// node (the Kafka and ZooKeeper server) in the same process.
//
// [Run] takes these steps:
//
//  1. It mounts /dev, /proc and /sys (mount.go).
//  2. It arms a watchdog as soon as there is one. That reboots the machine if the boot or the node
//     hangs (guard.go, watchdog.go).
//  3. It loads the kernel modules for the machine's devices, including devices that are plugged in
//     later (hardware.go, modem.go), with the owner's options (kerneloptions.go).
//  4. It finds the boot disk (disk.go, boot.go).
//  5. It takes the steps that package boot chooses (bootsteps.go). They finish an update
//     (versions.go), a factory reset (reset.go) or a move (moves.go), unlock or encrypt the data
//     (encrypted.go, encrypt.go), load the settings (settings.go), start the network (connect.go),
//     and wait for the owner of a new machine (setup.go).
//  6. It runs the node, and receives the node's sd_notify messages in place of systemd (run.go,
//     service.go). It gives the node's HTTP API the operations that manage the machine
//     (operations.go), and redirects port 80 to the node's HTTP port (browsers.go).
//
// While the node runs, a supervising goroutine (node.go) creates the cluster's first admin user. It
// also watches changes that are on trial, meaning that they can still be rolled back: a newly
// installed version is rolled back unless the machine is healthy with it, and changed settings are
// rolled back unless an admin confirms them.
//
// A machine with encrypted peers keeps and serves the keys that unlock them (unlockkeys.go).
//
// The data partition is trimmed weekly (upkeep.go), and stays usable for the version to which the
// machine may roll back (rollback.go).
//
// When the node exits, the package either restarts the node, or unmounts the disks and reboots or
// powers off the machine (power.go). It reboots if the data partition has failed or if the node
// keeps exiting (recovery.go). To restart only the node, for example after a change of settings,
// PID 1 re-executes itself. The steps above then run again, and find the file systems mounted and
// all other kernel state unchanged.
//
// All output goes to the kernel log, which appears on the screen and the serial port
// (kernellog.go). After a failure, the end of that log is written to the boot partition, where an
// operator can read it on another computer. The status LED shows whether the machine is starting,
// serving or broken (lights.go). A Go panic is reported after the reboot that follows it
// (crash.go), and so is every other boot without a shutdown before it (boots.go).
//
// Only the binary in the disk image includes this package (build tag appliance in cmd/cairn). The
// subpackages settings, status, claim and bundle are also used by other programs.
package appliance

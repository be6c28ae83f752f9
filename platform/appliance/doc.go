// Package appliance makes cairn the only program of a machine: the kernel starts it as the first
// process, and there is no other, no shell and no root file system but the kernel's memory.
//
//  1. Mount what the kernel gives: /dev, /proc, /sys (mount.go).
//  2. Load modules for what the machine has, and go on doing so for what is plugged in (hardware.go).
//  3. Arm a watchdog, which restarts a machine that makes no progress (guard.go, watchdog.go).
//  4. Find the disk that the machine was started from (disk.go), and end an update that a power cut
//     has interrupted (boot.go, versions.go).
//  5. Have the data partition fill the disk, or erase it where somebody asked for that (data.go).
//  6. Take the settings from the boot partition, or from where they are kept (wishes.go).
//  7. Fit the kernel's settings (tuning.go). Find an address and the right time (connect.go,
//     clock.go).
//  8. Run the node, as systemd runs the installed service (run.go, service.go), with pages of the
//     machine's own at its HTTP port (pages.go).
//  9. Look after what takes time: a version or settings on trial, the first admin (node.go).
//  10. Once the node has ended, start it anew, or put the disks away and end the machine (power.go).
//     A failed data partition, or a node that keeps exiting, restarts the machine (recovery.go).
//
// All that it has to say goes to the kernel's log, which is on the screen and on the serial port
// (kernellog.go). After a failure, the boot partition has its end. A light says the rest (lights.go).
//
// The settings change by a new process: it finds the file systems mounted, and all else as the old
// one has left it.
//
// Only the image's binary holds this package (the build tag appliance of cmd/cairn). Its packages
// settings, status and bundle are other programs' too.
package appliance

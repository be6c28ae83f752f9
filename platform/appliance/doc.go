// Package appliance runs cairn as the only program of a machine. The kernel starts it as PID 1.
// There are no other processes, no shell, and no root file system other than the initramfs.
//
//  1. Mount /dev, /proc and /sys (mount.go).
//  2. Load the kernel modules for the machine's devices, including devices plugged in later
//     (hardware.go).
//  3. Arm a watchdog, which reboots a machine that makes no progress (guard.go, watchdog.go).
//  4. Find the boot disk (disk.go), and recover from an update that a power failure interrupted
//     (boot.go, versions.go).
//  5. Grow the data partition to fill the disk, or erase it if a factory reset was requested
//     (data.go).
//  6. Import settings from the boot partition, or load the stored settings (settings.go).
//  7. Tune the kernel (tuning.go). Configure the network and synchronise the clock (connect.go,
//     clock.go).
//  8. Run the node, as systemd runs the packaged service (run.go, service.go), and add the
//     appliance's endpoints to its HTTP port (pages.go).
//  9. Supervise the long-running tasks: the trial of a new version or of new settings, and creating
//     the first admin (node.go).
//  10. When the node exits, restart it, or unmount the disks and reboot or power off (power.go). A
//     failed data partition, or a node that keeps exiting, reboots the machine (recovery.go).
//
// All output goes to the kernel log, which appears on the screen and the serial port
// (kernellog.go). After a failure, the tail of the log is written to the boot partition. The status
// LED shows whether the machine is starting, serving or broken (lights.go).
//
// A change of settings re-executes the process. The new process finds the file systems mounted, and
// all other kernel state as the old process left it.
//
// Only the image's binary includes this package (build tag appliance in cmd/cairn). Other programs
// also use its subpackages settings, status and bundle.
package appliance

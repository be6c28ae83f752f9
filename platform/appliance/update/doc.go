// Package update installs signed updates on the appliance, and keeps them or rolls them back after
// their trial. It combines the file format of package bundle with the rules of package slot.
//
// Only an Owner changes META and the slots. Its methods are safe for concurrent use, and it starts
// no goroutine. It never reboots the machine itself, because the node must stop first; it returns a
// plan that asks for the reboot.
package update

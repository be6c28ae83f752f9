// Package status defines what a node can do with a machine that runs the cairn image. Client
// commands use its types too, so it imports no other cairn package.
package status

import "time"

// UpdateType is the media type of an update file.
const UpdateType = "application/octet-stream"

// UpdateBytesMax is the maximum size of an update.
const UpdateBytesMax = 100 << 20

// UpdateFileBytesMax adds the size of an update's manifest and signature.
const UpdateFileBytesMax = UpdateBytesMax + 1<<20

// Status is the state of an appliance.
type Status struct {
	Version string `json:"version"`
	Board   string `json:"board"` // the board type that an update must match
	Slot    string `json:"slot"`  // the slot of the running version: a, b or none
	// Kept is true if the running version is permanent. It is false while a newly installed version
	// is on trial and may still be rolled back; the Trial field then says what the machine is
	// waiting for.
	Kept  bool   `json:"kept"`
	Trial string `json:"trial,omitempty"`
	// Failure says why the last update was rolled back.
	Failure *Failure `json:"failure,omitempty"`
	// SecureBoot is true if the firmware enforces Secure Boot.
	SecureBoot bool `json:"secure_boot,omitempty"`
	// NeedsRecoveryKey is true if neither a peer nor a TPM could unlock the machine after a reboot.
	NeedsRecoveryKey bool `json:"needs_recovery_key,omitempty"`
	// Network has one line for each network interface.
	Network string `json:"network"`
	// Undone is the number of seconds until unconfirmed settings are rolled back, or 0 if all
	// settings are confirmed.
	Undone int `json:"undone_seconds,omitempty"`
	// Up is the machine's uptime in seconds.
	Up int `json:"up_seconds"`
	// Time is what the machine's clock shows. Older versions do not report it.
	Time time.Time `json:"time,omitzero"`
	// TimeSource is what last synchronised the clock since the node started: "ntp", "cluster" or
	// "admin". It is empty if nothing did.
	TimeSource string `json:"time_source,omitempty"`
}

// Failure describes an update that was rolled back.
type Failure struct {
	Version string `json:"version"`
	Why     string `json:"why"`
}

// TimeRequest sets the machine's clock.
type TimeRequest struct {
	Time time.Time `json:"time"`
}

// Erasing is the request for a factory reset.
type Erasing struct {
	// KeepSettings preserves the current cairn.toml across the reset.
	KeepSettings bool `json:"keep_settings,omitempty"`
	// Force erases the machine even if other nodes need it.
	Force bool `json:"force,omitempty"`
}

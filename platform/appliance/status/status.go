// Package status is what a machine whose only program is cairn says of itself over HTTP, and where.
// Commands on other machines know it too, so it imports nothing of cairn.
package status

import "time"

// Paths at the node's HTTP port. But for Machine and Log, they take a POST.
const (
	Machine  = "/machine"          // GET: a Status
	Log      = "/machine/log"      // GET: what the kernel and cairn have said since the start
	Update   = "/machine/update"   // the body is an update, of UpdateType
	Settings = "/machine/settings" // GET: the cairn.toml; POST: another, which is undone unless Confirm follows
	Confirm  = "/machine/settings/confirm"
	Restart  = "/machine/restart"
	Off      = "/machine/off"
	Reset    = "/machine/reset" // the body is an Erasing: erase the data, and restart
	Time     = "/machine/time"  // the body is a TimeRequest
)

// UpdateType and SettingsType are the content types of the bodies. No web page of another site can
// send them.
const (
	UpdateType   = "application/octet-stream"
	SettingsType = "application/toml"
)

// UpdateBytesMax is the greatest size of an update.
const UpdateBytesMax = 100 << 20

// Status is how a machine does.
type Status struct {
	Version string `json:"version"`
	Board   string `json:"board"` // the kind of machine that updates are made for
	Slot    string `json:"slot"`  // where the version lies that runs: a, b, or none
	// Kept says that the version has proved itself. Otherwise Trial says what it waits for.
	Kept  bool   `json:"kept"`
	Trial string `json:"trial,omitempty"`
	// Failure is why the last update was not kept.
	Failure *Failure `json:"failure,omitempty"`
	// Network has a line for each card.
	Network string `json:"network"`
	// Undone is in how many seconds the settings on trial are undone; 0: none are.
	Undone int `json:"undone_seconds,omitempty"`
	// Up is for how many seconds the machine has run.
	Up int `json:"up_seconds"`
	// Time is what the machine's clock shows. Older versions do not report it.
	Time time.Time `json:"time,omitzero"`
	// TimeSource is what last synchronised the clock since the node started: "ntp", "cluster" or
	// "admin". It is empty if nothing did.
	TimeSource string `json:"time_source,omitempty"`
}

// Failure is an update that was not kept.
type Failure struct {
	Version string `json:"version"`
	Why     string `json:"why"`
}

// TimeRequest sets the machine's clock.
type TimeRequest struct {
	Time time.Time `json:"time"`
}

// Erasing is a wish for a factory reset.
type Erasing struct {
	// KeepSettings has the machine begin anew with the cairn.toml that it has.
	KeepSettings bool `json:"keep_settings,omitempty"`
}

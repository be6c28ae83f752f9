package api

// ApplianceStatus is the state of a machine that runs the cairn image.
type ApplianceStatus struct {
	Version        string            `json:"version"`
	Board          string            `json:"board" doc:"The board type that an update must match."`
	Slot           string            `json:"slot" doc:"The slot of the running version: a, b or none."`
	Kept           bool              `json:"kept" doc:"False while a new version is on trial."`
	Trial          string            `json:"trial,omitempty" doc:"What the version on trial is waiting for."`
	Failure        *ApplianceFailure `json:"failure,omitempty"`
	Network        string            `json:"network" doc:"One line for each network interface."`
	Rollback       int32             `json:"settings_rollback_seconds,omitempty" doc:"The time until unconfirmed settings are rolled back."`
	Up             int32             `json:"up_seconds"`
	Time           Int64             `json:"time_ms"`
	TimeSource     string            `json:"time_source,omitempty" doc:"What last set the clock: ntp, cluster or admin."`
	UpdateBytesMax Int64             `json:"update_bytes_max"`

	SecureBoot       bool `json:"secure_boot,omitempty" doc:"Whether the firmware enforces Secure Boot."`
	NeedsRecoveryKey bool `json:"needs_recovery_key,omitempty" doc:"Whether only the recovery key would unlock the machine after a reboot."`
}

// ApplianceFailure describes the last update, if it was rolled back.
type ApplianceFailure struct {
	Version string `json:"version"`
	Why     string `json:"why"`
}

// ApplianceSettings is a machine's cairn.toml.
type ApplianceSettings struct {
	Text string `json:"text"`
}

// ApplianceReset is the body of a request for a factory reset.
type ApplianceReset struct {
	KeepSettings bool `json:"keep_settings" doc:"Whether cairn.toml survives the reset."`
	Force        bool `json:"force,omitempty" doc:"Erase the machine even if other nodes need its vote or its data."`
}

// ApplianceTime is the body of a request to set the clock.
type ApplianceTime struct {
	Time Int64 `json:"time_ms"`
}

// ApplianceDisks is a machine's disks, and the move that is running or was the last.
type ApplianceDisks struct {
	Disks []ApplianceDisk `json:"disks"`
	Move  *ApplianceMove  `json:"move,omitempty"`
}

// ApplianceDisk describes one disk.
type ApplianceDisk struct {
	Name      string `json:"name" doc:"The device name, which can change at any boot."`
	Model     string `json:"model"`
	Serial    string `json:"serial"`
	Bus       string `json:"bus"`
	Bytes     Int64  `json:"bytes"`
	Holds     string `json:"holds"`
	System    bool   `json:"system" doc:"Whether the machine runs from this disk."`
	Data      bool   `json:"data" doc:"Whether the node's data are on this disk."`
	EraseCode string `json:"erase_code,omitempty" doc:"Confirms that the disk may be erased. Absent if the disk is blank or in use."`
}

// ApplianceMove describes a move to another disk.
type ApplianceMove struct {
	Purpose string `json:"purpose" enum:"install,data"`
	Disk    string `json:"disk" doc:"A description of the target."`
	State   string `json:"state" enum:"copying,waiting,done,failed"`
	Percent int32  `json:"percent,omitempty"`
	Error   string `json:"error,omitempty"`
}

// ApplianceMoveRequest is the body of a request to move to another disk.
type ApplianceMoveRequest struct {
	Purpose string `json:"purpose" enum:"install,data" doc:"install moves the system, and the data unless they are on a data disk."`
	Disk    string `json:"disk" doc:"A serial number or a device name."`
	Erase   string `json:"erase,omitempty" doc:"The disk's erase code. Required unless the disk is blank."`
}

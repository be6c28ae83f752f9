package status

import "fmt"

// Purposes of a move.
const (
	// PurposeInstall moves the system, and the data unless they are on a data disk.
	PurposeInstall = "install"
	// PurposeData moves only the data.
	PurposeData = "data"
)

// DiskList is a machine's disks, and the move that is running or was the last.
type DiskList struct {
	Disks []Disk      `json:"disks"`
	Move  *MoveStatus `json:"move,omitempty"`
}

// Disk describes one disk.
type Disk struct {
	Name   string `json:"name"` // such as nvme0n1; it can change at any boot
	Model  string `json:"model"`
	Serial string `json:"serial"`
	Bus    string `json:"bus"`
	Bytes  int64  `json:"bytes"`
	Holds  string `json:"holds"`
	System bool   `json:"system"` // the machine runs from it
	Data   bool   `json:"data"`   // the node's data are on it
	// EraseCode confirms that the disk may be erased. It is empty for a disk that is blank or in use.
	// It is valid for this machine and this disk, until the disk's content changes.
	EraseCode string `json:"erase_code,omitempty"`
}

// MoveRequest starts a move.
type MoveRequest struct {
	Purpose string `json:"purpose"`
	Disk    string `json:"disk"` // a serial number or a device name
	Erase   string `json:"erase,omitempty"`
}

// States of a move.
const (
	MoveCopying = "copying"
	MoveWaiting = "waiting" // until the cluster can keep working without the node
	MoveDone    = "done"
	MoveFailed  = "failed" // the system and the data are where they were
)

// MoveStatus describes a move.
type MoveStatus struct {
	Purpose string `json:"purpose"`
	Disk    string `json:"disk"` // a description of the target
	State   string `json:"state"`
	Percent int32  `json:"percent,omitempty"` // of the copy
	Error   string `json:"error,omitempty"`
}

// FormatBytes writes a size in the decimal units that are printed on disks.
func FormatBytes(n int64) string {
	switch {
	case n >= 1e12:
		return fmt.Sprintf("%.1f TB", float64(n)/1e12)
	case n >= 1e9:
		return fmt.Sprintf("%.1f GB", float64(n)/1e9)
	}
	return fmt.Sprintf("%d MB", n/1e6)
}

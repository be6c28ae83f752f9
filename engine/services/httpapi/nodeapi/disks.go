package nodeapi

import (
	"context"

	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/status"
)

// ApplianceDisks is a machine's disks, and the move that is running or was the last.
type ApplianceDisks struct {
	Disks []ApplianceDisk `json:"disks"`
	Move  *ApplianceMove  `json:"move,omitempty"`
}

// ApplianceDisk describes one disk.
type ApplianceDisk struct {
	Name      string      `json:"name" doc:"The device name, which can change at any boot."`
	Model     string      `json:"model"`
	Serial    string      `json:"serial"`
	Bus       string      `json:"bus"`
	Bytes     route.Int64 `json:"bytes"`
	Holds     string      `json:"holds"`
	System    bool        `json:"system" doc:"Whether the machine runs from this disk."`
	Data      bool        `json:"data" doc:"Whether the node's data are on this disk."`
	EraseCode string      `json:"erase_code,omitempty" doc:"Confirms that the disk may be erased. Absent if the disk is blank or in use."`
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

func (a *Appliance) disks(_ context.Context, _ *struct{}) (ApplianceDisks, error) {
	if a == nil {
		return ApplianceDisks{}, errNotAppliance
	}
	list, err := a.Disks()
	out := ApplianceDisks{Disks: []ApplianceDisk{}, Move: (*ApplianceMove)(list.Move)}
	for _, d := range list.Disks {
		out.Disks = append(out.Disks, ApplianceDisk{d.Name, d.Model, d.Serial, d.Bus, route.Int64(d.Bytes), d.Holds, d.System, d.Data, d.EraseCode})
	}
	return out, err
}

func (a *Appliance) move(_ context.Context, in *struct{ Body ApplianceMoveRequest }) (route.None, error) {
	return a.change(func() error { return a.Move(status.MoveRequest(in.Body)) })
}

package nodeapi

import (
	"context"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/status"
)

func (a *Appliance) disks(_ context.Context, _ *struct{}) (v1.ApplianceDisks, error) {
	if a == nil {
		return v1.ApplianceDisks{}, errNotAppliance
	}
	list, err := a.Disks()
	out := v1.ApplianceDisks{Disks: []v1.ApplianceDisk{}, Move: (*v1.ApplianceMove)(list.Move)}
	for _, d := range list.Disks {
		out.Disks = append(out.Disks, v1.ApplianceDisk{
			Name: d.Name, Model: d.Model, Serial: d.Serial, Bus: d.Bus, Bytes: route.Int64(d.Bytes),
			Holds: d.Holds, System: d.System, Data: d.Data, EraseCode: d.EraseCode,
		})
	}
	return out, err
}

func (a *Appliance) move(_ context.Context, in *struct{ Body v1.ApplianceMoveRequest }) (route.None, error) {
	return a.change(func() error { return a.Move(status.MoveRequest(in.Body)) })
}

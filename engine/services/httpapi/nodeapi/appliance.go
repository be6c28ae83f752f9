package nodeapi

import (
	"context"
	"io"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/status"
	"cairn/platform/clock"
	"cairn/platform/plaintext"
)

// updateTimeout allows an update of the maximum size over a link of 500 kbit/s.
const updateTimeout = 30 * time.Minute

// Appliance is the machine of a node that runs the cairn image.
type Appliance status.Operations

var errNotAppliance = route.Errorf(http.StatusNotFound, "not_appliance", "this node does not run the cairn image")

// change runs an operation that the machine may refuse. The receiver may be nil.
func (a *Appliance) change(do func() error) (route.None, error) {
	if a == nil {
		return route.None{}, errNotAppliance
	}
	if err := do(); err != nil {
		return route.None{}, route.WithStatus(http.StatusConflict, err)
	}
	return route.None{}, nil
}

// AddApplianceRoutes adds the routes that need no cluster. The machine may be nil.
func AddApplianceRoutes(t *route.Table, machine *status.Operations, wall clock.Clock) {
	a := (*Appliance)(machine)
	newRoute := route.Route{Path: "/appliance", Tag: "The image", Access: route.Admins}.With
	command := func(do func() error) func(context.Context, *struct{}) (route.None, error) {
		return func(context.Context, *struct{}) (route.None, error) { return a.change(do) }
	}
	r := newRoute("getAppliance", http.MethodGet, "", "Describe this machine's version, updates and network", "On other installations, these routes give status 404.")
	r.Access = route.Viewers
	route.Handle(t, r, a.describe)
	route.HandleDownload(t, newRoute("getApplianceLog", http.MethodGet, "/log", "Get the log of the kernel and cairn since boot", ""), []string{"text/plain"}, a.log)
	r = newRoute("getApplianceLicences", http.MethodGet, "/licences", "Get the licences and source versions of the image's software", "")
	r.Access = route.Viewers
	route.HandleDownload(t, r, []string{"text/plain"}, a.licences)

	r = newRoute("updateAppliance", http.MethodPost, "/update", "Install an update file", "The machine boots the new version, and rolls back unless it works.")
	r.BodyBytesMax, r.Timeout, r.Consumes = status.UpdateFileBytesMax, updateTimeout, []string{status.UpdateType}
	route.Handle(t, r, a.update)

	route.Handle(t, newRoute("getApplianceSettings", http.MethodGet, "/settings", "Get this machine's cairn.toml", "The file may hold the join secret."), a.settings)
	r = newRoute("setApplianceSettings", http.MethodPut, "/settings", "Try a new cairn.toml", "The node restarts, and rolls back unless the settings are confirmed.")
	r.BodyBytesMax = plaintext.BytesMax
	route.Handle(t, r, a.trySettings)
	route.Handle(t, newRoute("getApplianceNetwork", http.MethodGet, "/network", "Get this machine's addresses and time servers", ""), a.network)
	route.Handle(t, newRoute("setApplianceNetwork", http.MethodPut, "/network", "Try new addresses and time servers",
		"Tries a cairn.toml that keeps all other settings, but no comments. The node restarts, and rolls back unless the settings are confirmed."), a.tryNetwork)
	route.Handle(t, newRoute("confirmApplianceSettings", http.MethodPost, "/settings/confirmation", "Keep the new cairn.toml", ""), command(func() error { return a.Confirm() }))

	route.Handle(t, newRoute("rebootAppliance", http.MethodPost, "/reboot", "Reboot this machine", ""), command(func() error { a.Restart(); return nil }))
	route.Handle(t, newRoute("powerOffAppliance", http.MethodPost, "/power-off", "Power this machine off", ""), command(func() error { a.Off(); return nil }))
	route.Handle(t, newRoute("resetAppliance", http.MethodPost, "/reset", "Erase this machine's data, and reboot", ""), a.reset)
	route.Handle(t, newRoute("setApplianceTime", http.MethodPut, "/time", "Set this machine's clock", "A running node then sets and confirms the cluster's time."), a.setTime)
	route.Handle(t, newRoute("listApplianceDisks", http.MethodGet, "/disks", "List this machine's disks", ""), a.disks)
	route.Handle(t, newRoute("moveAppliance", http.MethodPost, "/disks/move", "Move the system or the data to another disk", "The list of disks shows the progress."), a.move)
	a.addNetworkRoutes(t, wall)
}

func (a *Appliance) describe(_ context.Context, _ *struct{}) (v1.ApplianceStatus, error) {
	if a == nil {
		return v1.ApplianceStatus{}, errNotAppliance
	}
	s := a.Status()
	out := v1.ApplianceStatus{
		Version: s.Version, Board: s.Board, Slot: s.Slot, Kept: s.Kept, Trial: s.Trial, Network: s.Network, Rollback: int32(s.Undone), Up: int32(s.Up),
		Time: route.Int64(s.Time.UnixMilli()), TimeSource: s.TimeSource, UpdateBytesMax: status.UpdateBytesMax,
		SecureBoot: s.SecureBoot, NeedsRecoveryKey: s.NeedsRecoveryKey,
	}
	if f := s.Failure; f != nil {
		out.Failure = &v1.ApplianceFailure{Version: f.Version, Why: f.Why}
	}
	return out, nil
}

func (a *Appliance) log(_ context.Context, _ *struct{}, out *route.Download) error {
	if a == nil {
		return errNotAppliance
	}
	text, err := a.Log()
	if err == nil {
		out.Start("text/plain; charset=utf-8", "cairn.log")
		_, err = out.Write(text)
	}
	return err
}

func (a *Appliance) licences(_ context.Context, _ *struct{}, out *route.Download) error {
	if a == nil {
		return errNotAppliance
	}
	out.Start("text/plain; charset=utf-8", "licences.txt")
	return a.Licences(out)
}

func (a *Appliance) update(_ context.Context, in *struct{ RawBody io.Reader }) (route.None, error) {
	_, err := a.change(func() error { return a.Update(in.RawBody) })
	if err != nil && a != nil {
		_, _ = io.Copy(io.Discard, in.RawBody) // a browser reads the response only after it has sent the file
	}
	return route.None{}, err
}

func (a *Appliance) settings(_ context.Context, _ *struct{}) (v1.ApplianceSettings, error) {
	if a == nil {
		return v1.ApplianceSettings{}, errNotAppliance
	}
	file, err := a.Settings()
	if err == nil {
		file, err = route.Text(file) // an editor may have saved it as UTF-16
	}
	return v1.ApplianceSettings{Text: string(file)}, err
}

func (a *Appliance) trySettings(_ context.Context, in *struct{ Body v1.ApplianceSettings }) (route.None, error) {
	return a.change(func() error { return a.TrySettings([]byte(in.Body.Text)) })
}

func (a *Appliance) reset(_ context.Context, in *struct{ Body v1.ApplianceReset }) (route.None, error) {
	return a.change(func() error { return a.Reset(status.Erasing(in.Body)) })
}

func (a *Appliance) setTime(_ context.Context, in *struct{ Body v1.ApplianceTime }) (route.None, error) {
	const yearTenThousand = 253402300800000 // JSON cannot hold later times
	if in.Body.Time < 0 || in.Body.Time >= yearTenThousand {
		return route.None{}, route.Invalid("time_ms is %d, want the milliseconds since 1970", in.Body.Time)
	}
	return a.change(func() error { return a.Time(status.TimeRequest{Time: time.UnixMilli(int64(in.Body.Time)).UTC()}) })
}

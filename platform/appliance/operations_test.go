package appliance

import (
	"log/slog"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/network"
	"cairn/platform/appliance/slot"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/update"
)

// someMachine is one without a kernel of its own.
func someMachine(t *testing.T) *machine {
	w, _ := someSettings(t)
	m := &machine{log: slog.New(slog.DiscardHandler), settingsStore: w, ending: newEnding(), node: newLocal()}
	m.versions = &versions{release: bundle.Manifest{Version: "v2", Board: "pi"}, booted: 'b', log: m.log, ending: m.ending}
	return m
}

func TestOperations(t *testing.T) {
	m := someMachine(t)
	do := m.operations()
	m.versions.wait("it has just started")
	m.versions.failed.Store(&status.Failure{Version: "v3", Why: "no network"})
	m.network.Store(&network.State{})
	s := do.Status()
	if s.Version != "v2" || s.Board != "pi" || s.Slot != "b" || s.Kept || s.Trial == "" || s.Failure.Why != "no network" || !strings.Contains(s.Network, "no wired") || s.Up <= 0 {
		t.Errorf("%+v", s)
	}
	if err := do.Update(strings.NewReader("no update")); err == nil || !strings.Contains(err.Error(), "cannot be updated") {
		t.Errorf("update: %v", err)
	}
	if do.Reset(status.Erasing{}) == nil {
		t.Error("the reset is accepted")
	}
	if err := do.TrySettings([]byte("wrong")); err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("settings: %v", err)
	}
	if how := m.ending.get(); how != restartAfterExit {
		t.Error("the node ends though nothing was done")
	}
}

// A node that waits for the address of settings on trial takes no request for a restart.
func TestSettingsAreUndoneWhereTheNodeWaits(t *testing.T) {
	m := someMachine(t)
	w, now := someSettings(t)
	m.settingsStore = w
	if err := w.try([]byte("one")); err != nil {
		t.Fatal(err)
	}
	*now += tryTime
	m.supervise()
	if m.ending.get() != restartNode || m.ending.ctx.Err() == nil {
		t.Error("the node goes on with settings that are undone")
	}
}

// A node that ends again and again does not wear out the card with reports.
func TestReports(t *testing.T) {
	for before, want := range map[string]bool{"": false, (3 * time.Hour).String(): true, (2 * time.Hour).String(): false} {
		if reportedRecently(before, 3*time.Hour+time.Minute) != want {
			t.Errorf("after one at %q: %v", before, !want)
		}
	}
}

func TestGoBackWithoutABootPartition(t *testing.T) {
	v := someMachine(t).versions
	v.owner = update.New(update.Config{Partition: slot.Partition{Root: filepath.Join(t.TempDir(), "none")}})
	v.trial = &slot.Probation{}
	v.goBack("no card has a link")
	if v.ending.get() != reboot {
		t.Error("a version that does not do stays")
	}
}

func TestOnlyAVersionOnTrialIsRejected(t *testing.T) {
	v := someMachine(t).versions
	v.owner = update.New(update.Config{Partition: slot.Partition{Root: filepath.Join(t.TempDir(), "none")}})
	v.reject("a peer is too old")
	if v.ending.get() == reboot {
		t.Error("a permanent version rolls back")
	}
	v.wait("it has just started")
	v.reject("a peer is too old")
	if v.ending.get() != reboot {
		t.Error("a rejected version stays on trial")
	}
}

func TestEnding(t *testing.T) {
	e := newEnding()
	e.set(rebootTrial)
	e.set(restartNode)
	if how := e.get(); how != rebootTrial {
		t.Errorf("%v: what ends more counts more", how)
	}
	e.now(powerOff)
	if how := e.get(); how != powerOff || e.ctx.Err() == nil {
		t.Error("a machine that is switched off while it waits for its restart")
	}
}

// The kernel's own check (mm/swapfile.c, read_swap_header).
func TestSwapHeader(t *testing.T) {
	page := swapHeader(1000)
	if len(page) != 4096 || string(page[4086:]) != "SWAPSPACE2" || page[1024] != 1 || page[1028] != 999&0xff || page[1029] != 999>>8 {
		t.Errorf("%v", page[1024:1032])
	}
}

func TestMessageLine(t *testing.T) {
	for message, want := range map[string]string{
		"5,339,5140900,-;a text; with more\n SUBSYSTEM=usb\n": "[    5.140900] a text; with more\n",
		"odd": "[    0.000000] \n",
	} {
		if got := messageLine(message); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestTheMachineOffersEveryOperation(t *testing.T) {
	operations := reflect.ValueOf((&machine{settingsStore: new(settingsStore)}).operations()).Elem()
	for i := range operations.NumField() {
		if f := operations.Field(i); (f.Kind() == reflect.Func || f.Kind() == reflect.Pointer) && f.IsNil() {
			t.Errorf("%s is missing", operations.Type().Field(i).Name)
		}
	}
}

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"cairn/engine/auth"
	"cairn/engine/httpserver"
	"cairn/engine/services"
	"cairn/platform/appliance/status"
	"cairn/platform/clock"
	"cairn/platform/listen"
)

func TestMachineCommandsWithoutTheImage(t *testing.T) {
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	for _, command := range []string{"status", "disks", "install sda", "licences", "restart"} {
		r := cairn("", strings.Fields("machine "+command+" --http "+node.Listener.Addr().String())...)
		if r.code != 1 || !strings.Contains(r.errs, "does not run the cairn image") {
			t.Errorf("%s: %+v", command, r)
		}
	}
}

// serveMachine serves the real routes of a machine, and returns their address.
func serveMachine(t *testing.T, machine *status.Operations) string {
	log := slog.New(slog.DiscardHandler)
	server, err := httpserver.Open(httpserver.Config{
		Listener: listen.Config{Address: "127.0.0.1:0", Listen: net.Listen, Log: log}, Trusted: true,
		Sections: services.RescueSections(machine, auth.New(new(auth.Memory)), clock.System(), log, func() error { return nil }),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	return server.Addr().String()
}

func TestMachineCommandsPrintWhatTheMachineReports(t *testing.T) {
	state := status.Status{
		Version: "v2", Board: "pi", Slot: "b", Trial: "it has just started", Failure: &status.Failure{Version: "v3", Why: "no network"},
		SecureBoot: true, NeedsRecoveryKey: true, Network: "eth0", Undone: 7, Up: 9, Time: time.UnixMilli(1500).UTC(), TimeSource: "ntp",
	}
	disks := status.DiskList{
		Disks: []status.Disk{{Name: "sda", Model: "m", Serial: "s", Bus: "usb", Bytes: 1 << 60, Holds: "h", System: true, Data: true, EraseCode: "e"}},
		Move:  &status.MoveStatus{Purpose: status.PurposeData, Disk: "sdb", State: status.MoveFailed, Percent: 3, Error: "why"},
	}
	address := serveMachine(t, &status.Operations{
		Status:   func() status.Status { return state },
		Disks:    func() (status.DiskList, error) { return disks, nil },
		Log:      func() ([]byte, error) { return []byte("the log\n"), nil },
		Settings: func() ([]byte, error) { return []byte("lan = true\r\n"), nil },
		Licences: func(w io.Writer) error {
			_, err := io.WriteString(w, "GPL\n")
			return err
		},
	})
	asJSON := func(value any) string {
		text, _ := json.Marshal(value)
		return string(text) + "\n"
	}
	for command, want := range map[string]string{
		"status --json": asJSON(state), "disks --json": asJSON(disks), "log": "the log\n", "settings": "lan = true\r\n", "licences": "GPL\n",
	} {
		if got := cairn("", strings.Fields("machine "+command+" --http "+address)...); got.code != 0 || got.out != want {
			t.Errorf("%s: got %+v, want %s", command, got, want)
		}
	}
}

func TestMachineCommandsReachTheMachine(t *testing.T) {
	requests := make(chan string, 1)
	record := func(parts ...any) error {
		requests <- strings.TrimSpace(fmt.Sprintln(parts...))
		return nil
	}
	address := serveMachine(t, &status.Operations{
		Status:      func() status.Status { return status.Status{} },
		TrySettings: func(file []byte) error { return record("try", string(file)) },
		Confirm:     func() error { return record("confirm") },
		Restart:     func() { _ = record("restart") },
		Off:         func() { _ = record("off") },
		Time:        func(q status.TimeRequest) error { return record("time", q.Time.Unix()) },
		Reset:       func(q status.Erasing) error { return record("reset", q) },
		Move:        func(q status.MoveRequest) error { return record("move", q) },
	})
	dir := t.TempDir()
	utf16 := writeFile(t, dir, "utf16.toml", "\xff\xfe#\x00\xe9\x00")
	latin1 := writeFile(t, dir, "latin1.toml", "#\xe9")
	for command, want := range map[string]string{
		"settings " + utf16: "try #é", "settings " + latin1: "", "confirm": "confirm", "restart": "restart", "off": "off",
		"set-time 1970-01-01T00:01:00Z": "time 60", "data-disk sda --erase e": "move {data sda e}",
		"reset --force --i-know-that-data-are-lost": "reset {false true}",
	} {
		result := cairn("", strings.Fields("machine "+command+" --http "+address)...)
		got := ""
		if len(requests) > 0 {
			got = <-requests
		}
		if got != want || (result.code == 0) != (want != "") {
			t.Errorf("%s: the machine got %q, want %q: %+v", command, got, want, result)
		}
	}
}

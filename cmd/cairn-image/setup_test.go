package main

import (
	"testing"

	"cairn/platform/appliance/bundle"
)

func TestImageRecordsARestrictedSetup(t *testing.T) {
	for mode, want := range map[string]string{"open": "", "code": "code", "off": "off", "no": ""} {
		files, err := (&buildOptions{board: "amd64", version: "v1", setup: mode}).identity()
		got := ""
		for _, f := range files {
			if f.Path == "/"+bundle.SetupFile {
				got = string(f.Body)
			}
		}
		if got != want || (err != nil) != (mode == "no") {
			t.Errorf("--setup %s: got %q, %v", mode, got, err)
		}
	}
}

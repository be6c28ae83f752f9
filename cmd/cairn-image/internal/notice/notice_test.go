package notice

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestDebianPackages(t *testing.T) {
	text := string(Text("v2", []Part{
		Debian([]byte("Package: linux-image-6.12-amd64\nSource: linux-signed-amd64 (6.12.9+1)\nVersion: 6.12.9-1\nBuilt-Using: linux (= 6.12.9-1),\n gcc-14 (= 14.2-1)\n"),
			[]byte("See `/usr/share/common-licenses/GPL-2'.")),
		Debian([]byte("Package: systemd-boot-efi\nSource: systemd\nVersion: 257.1-1~deb13u1\n"), []byte("See /usr/share/common-licenses/LGPL-2.1. Also /usr/share/common-licenses/GPL-2")),
		Debian([]byte("Package: raspi-firmware\nVersion: 1:1.2+ds-1\nDescription: firmware\n Source: none\n"), []byte("Broadcom's terms")),
	}))
	for _, want := range []string{
		"source: linux-signed-amd64 6.12.9+1, ", "source: linux 6.12.9-1, https://snapshot.debian.org/package/linux/6.12.9-1/\n", "source: gcc-14 14.2-1, ",
		"source: systemd 257.1-1~deb13u1, ", "/package/raspi-firmware/1%3A1.2%2Bds-1/\n",
		"Version 2, June 1991\n\n Copyright (C) 1989", "Version 2.1, February 1999", "Broadcom's terms",
	} {
		if n := strings.Count(text, want); n != 1 {
			t.Errorf("%q occurs %d times in %.1500s", want, n, text)
		}
	}
}

func TestModuleLicence(t *testing.T) {
	got := moduleLicence(fstest.MapFS{
		"LICENSE": {Data: []byte("main")}, "NOTICE.txt": {Data: []byte("credit")}, "json/LICENSE": {Data: []byte("copied")},
		"license.go": {Data: []byte("code")}, "licenses/README": {Data: []byte("other")},
	})
	if want := "LICENSE:\n\nmain\nNOTICE.txt:\n\ncredit\njson/LICENSE:\n\ncopied\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAProgramWithoutBuildInformation(t *testing.T) {
	parts, err := Program("v2", []byte("no Go program"))
	if text := string(Text("v2", parts)); err == nil || !strings.Contains(text, "Apache License\n") || !strings.Contains(text, "Mozilla Public License Version 2.0") {
		t.Errorf("got %v and %.1000s", err, text)
	}
}

func TestConsoleLicencesAreFoundInTheClone(t *testing.T) {
	if text, err := readConsoleLicences(); err != nil || !strings.Contains(text, "SIL Open Font License") {
		dir, _ := os.Getwd()
		t.Errorf("from %s: %.100q, %v", dir, text, err)
	}
}

package main

import (
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestCommandsThatNeedLinuxSaySo(t *testing.T) {
	const both = "darwin windows"
	for line, refusing := range map[string]string{
		"start": both, "data move": both, "probe": both, "tune plan": both, "kubernetes setup": both,
		"cluster recover": both, "cluster rejoin": both, "join --data d": both, "restore --data d": both,
		"consume --exec cat": "windows", "topic consume --exec cat": "windows",
		"restore": "", "status": "", "cluster ca": "", "cluster update": "", "machine data-disk": "", "consume": "",
	} {
		c, flags, err := rootCommand().Find(strings.Fields(line))
		if err != nil || c.ParseFlags(flags) != nil {
			t.Fatalf("%s: %v", line, err)
		}
		for _, system := range []string{"linux", "darwin", "windows"} {
			if err := cli.CheckSystem(c, system); (err != nil) != strings.Contains(refusing, system) {
				t.Errorf("%s on %s: %v", line, system, err)
			}
		}
	}
}

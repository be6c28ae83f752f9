package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// nodeUsers says why a package may depend on the server. Every other command is a client.
var nodeUsers = map[string]string{
	"cairn/cmd/cairn":                 "assembles the commands",
	"cairn/cmd/cairn/cli/nodeconfig":  "configures a node, and opens the data directory of a stopped one",
	"cairn/cmd/cairn/command/server":  "starts a node",
	"cairn/cmd/cairn/command/backup":  "restores into a stopped node",
	"cairn/cmd/cairn/command/cluster": "joins and recovers a stopped node",
	"cairn/cmd/cairn/command/data":    "replays the journal of a stopped node",
}

// nodeImporters may also import the server directly.
var nodeImporters = []string{"cairn/cmd/cairn/cli/nodeconfig", "cairn/cmd/cairn/command/server"}

func TestCommandsImportTheServerOnlyToStartIt(t *testing.T) {
	t.Parallel()
	const server = "cairn/engine/node"
	const format = `{{.ImportPath}}|{{join .Imports " "}}|{{join .Deps " "}}`
	out, err := exec.CommandContext(t.Context(), "go", "list", "-tags", "appliance", "-f", format, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		name, rest, _ := strings.Cut(line, "|")
		imports, dependencies, _ := strings.Cut(rest, "|")
		if slices.Contains(strings.Fields(imports), server) && !slices.Contains(nodeImporters, name) {
			t.Errorf("%s imports %s: move what it needs to engine/api, or open the node in cli/nodeconfig", name, server)
		}
		depends := slices.Contains(strings.Fields(dependencies), server)
		if allowed := nodeUsers[name] != ""; depends != allowed {
			t.Errorf("%s depends on %s: %t; nodeUsers lists it: %t", name, server, depends, allowed)
		}
	}
}

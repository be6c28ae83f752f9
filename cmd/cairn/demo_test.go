package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
)

func TestTheDemoLosesNothingAndLeavesNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	dir, cmd := t.TempDir(), exec.CommandContext(ctx, self(t), "demo", "--json")
	cmd.Env, cmd.Stderr = []string{"TMPDIR=" + dir, "CAIRN_CONFIG=/nowhere"}, t.Output()
	keyboard, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var state struct {
		HTTP     []string
		Running  int
		Verified bool
		Counts   struct{ Acknowledged, Read int }
	}
	reports := json.NewDecoder(output)
	await := func(holds func() bool) {
		for !holds() {
			if err := reports.Decode(&state); err != nil {
				t.Fatalf("%v after %+v", err, state)
			}
		}
	}
	for i, next := range []string{"kill 1", "start 1", "quit"} {
		await(func() bool { return state.Running == 3-i%2 })
		before := state.Counts.Acknowledged
		await(func() bool { return state.Counts.Read > before+3 })
		fmt.Fprintln(keyboard, next)
	}
	await(func() bool { return state.Verified })
	err := cmd.Wait()
	if left, _ := os.ReadDir(dir); err != nil || len(left) > 0 || state.Counts.Read != state.Counts.Acknowledged {
		t.Errorf("%v; %+v; left behind: %v", err, state, left)
	}
	expect(t, "", "status --address "+strings.Join(state.HTTP, ","), cli.ExitUnready, "none of the nodes")
}

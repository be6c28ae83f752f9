package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

//go:embed commands*.txt
var commandFiles embed.FS

//go:embed ensemble.txt
var ensembleLines string

// lineMax is how long one line may take.
const lineMax = 60 * time.Second

// preamble is what the lines can use beside cairn itself.
const preamble = `
exec 2>>stderr.log
serve() {
	cairn start "$@" >own.log 2>&1 &
	local id=$! turns=300
	until curl -fsS -o /dev/null "http://$OWN_HTTP/readyz" 2>/dev/null; do
		if ! kill -0 $id 2>/dev/null || [ $((turns -= 1)) -eq 0 ]; then
			cat own.log >&2
			kill $id 2>/dev/null
			wait $id
			return
		fi
		sleep 0.1
	done
	eval "${DURING:-}"
	kill $id
	wait $id
}
await() {
	local out
	until out=$(eval "$1"); do sleep 0.1; done
	echo "$out"
}
change() {
	local left=$ATTEMPTS
	while [ $((left -= 1)) -gt 0 ]; do "$@" && return; sleep 0.1; done
	"$@"
}
on() { env -u CAIRN_BOOTSTRAP -u CAIRN_SERVERS -u CAIRN_HTTP CAIRN_DATA="$1" "${@:2}"; }
try() { on "$@" >&2; echo $?; }
api() { curl -fsS "http://$HTTP/api/v1/$1"; }
`

// commandLines returns the lines for one node. Each release after the first has added a file.
func commandLines() (all []string) {
	for i, commit := range releasedCommits() {
		name := "commands-" + commit + ".txt"
		if i == 0 {
			name = "commands.txt"
		}
		text, _ := commandFiles.ReadFile(name) // the suite reports the commands of a missing file as not run
		all = append(all, linesOf(string(text))...)
	}
	return all
}

// linesOf are the lines of a script that are to be run.
func linesOf(script string) (all []string) {
	for line := range strings.Lines(script) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			all = append(all, line)
		}
	}
	return all
}

// run runs every line in dir with a build of cairn, and notes what came of it.
func (f Facts) run(ctx context.Context, lines []string, binary, dir string, env []string) error {
	bin := filepath.Join(dir, "bin")
	if err := errors.Join(os.MkdirAll(bin, 0o755), os.Symlink(binary, filepath.Join(bin, "cairn"))); err != nil {
		return err
	}
	repository, err := os.Getwd()
	if err != nil {
		return err
	}
	// The lines must neither use nor change the contexts of the user who runs the suite.
	env = append(env, "HOME="+dir, "XDG_CONFIG_HOME="+dir, "REPOSITORY="+repository)
	env = append(os.Environ(), append(env, "PATH="+bin+":"+os.Getenv("PATH"))...)
	turns := map[string]int{}
	for _, line := range lines {
		text, exact := strings.CutPrefix(line, "= ")
		status, out, err := runLine(ctx, text, dir, env)
		if err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
		if turns[text]++; turns[text] > 1 {
			text = fmt.Sprintf("%s (%d)", text, turns[text])
		}
		f["exit status of "+text] = fmt.Sprint(status)
		if where := "output of " + text; exact {
			f[where] = out
		} else {
			f.shapeOf(where, out)
		}
	}
	return nil
}

// runLine runs one line in a process group of its own, which ends with it.
func runLine(ctx context.Context, line, dir string, env []string) (status int, out string, err error) {
	ctx, cancel := context.WithTimeout(ctx, lineMax)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", preamble+line)
	cmd.Dir, cmd.Env = dir, env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	b, err := cmd.Output()
	var exit *exec.ExitError
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return 0, "", errors.New("interrupted")
	case ctx.Err() != nil:
		return 0, "", fmt.Errorf("it has not ended after %v", lineMax)
	case errors.As(err, &exit):
		return exit.ExitCode(), string(b), nil
	}
	return 0, string(b), err
}

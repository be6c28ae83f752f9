package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"cairn/test/clients"
	"cairn/test/image/machine"
)

// adminShell waits until the admin of dir's cairn.toml can log in to m. It returns a function that
// runs a script in dir as that admin, and checks that the output contains want.
func (s *suite) adminShell(ctx context.Context, dir string, m *machine.Machine) (func(script, want string) error, error) {
	run := func(script, want string) error {
		c := exec.CommandContext(ctx, "sh", "-ec", script)
		c.Dir, c.Env = dir, []string{"HOME=" + dir, "PATH=" + s.built + ":" + os.Getenv("PATH"), "EDGE=" + m.Address}
		out, err := c.CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			return fmt.Errorf("%s: want %q, got (%w) %s", script, want, err, out)
		}
		return nil
	}
	const login = `export CAIRN_HTTP="$EDGE:9600" CAIRN_BOOTSTRAP="$EDGE:9092" CAIRN_CA=ca.pem CAIRN_USER=admin CAIRN_PASSWORD_FILE=password; `
	err := clients.Until(ctx, func() error {
		return run(`cairn cluster ca --secret-file cairn.toml --node "$EDGE" >ca.pem
(umask 077; sed -n 's/^password = "\(.*\)".*/\1/p' cairn.toml >password)
`+login+"cairn transform status", "no transforms")
	})
	return func(script, want string) error { return run(login+script, want) }, err
}

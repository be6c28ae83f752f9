package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"cairn/test/clients"
)

// transform runs a transform on a machine of 256 MB, where cairn is the first process. One record
// exhausts the child's memory, and another one its time.
func (s *suite) transform(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 6*time.Minute)
	defer cancel()
	_, settings, err := s.settings(ctx, dir, 1)
	if err != nil {
		return err
	}
	machines, err := s.machines(dir, 1, settings)
	if err != nil {
		return err
	}
	defer cut(machines)
	if err := together(ctx, machines); err != nil {
		return err
	}
	address := machines[0].Address
	shell := func(script, want string) error {
		c := exec.CommandContext(ctx, "sh", "-ec", script)
		c.Dir, c.Env = dir, []string{"HOME=" + dir, "PATH=" + s.built + ":" + os.Getenv("PATH"), "EDGE=" + address}
		out, err := c.CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			return fmt.Errorf("%s: want %q, got (%w) %s", script, want, err, out)
		}
		return nil
	}
	const login = `export CAIRN_HTTP="$EDGE:9600" CAIRN_BOOTSTRAP="$EDGE:9092" CAIRN_CA=ca.pem CAIRN_USER=admin CAIRN_PASSWORD_FILE=password; `
	err = clients.Until(ctx, func() error {
		return shell(`cairn cluster ca --secret-file cairn.toml --node "$EDGE" >ca.pem
(umask 077; sed -n 's/^password = "\(.*\)".*/\1/p' cairn.toml >password)
`+login+"cairn transform status", "no transforms")
	})
	if err != nil {
		return err
	}
	err = shell(login+`cairn topic create in; cairn produce in 1 1500000000 0 2
cairn transform create repeat --from in --to out --jq 'if . == 0 then last(repeat(1)) else "x" * . end'`, "Created transform")
	if err == nil {
		err = clients.Until(ctx, func() error { return shell(login+"cairn transform list | tr -s ' '", "repeat in out RUNNING 0 2 2") })
	}
	if err == nil {
		fmt.Println("ok     a transform runs, and the limits of its child process hold")
	}
	return err
}

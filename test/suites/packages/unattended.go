package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const updatesPage = "docs/operate/fleet-updates.md"

// updater is one way to install updates without an operator.
type updater struct {
	marker              string // identifies the manual's commands
	install, timer, job string
	stable              string // moves a machine from canary to stable
}

var updaters = []updater{
	{
		"sources.list.d", "apt-get update && apt-get install -y cairn", "apt-daily-upgrade.timer", "apt-get update && unattended-upgrade",
		"sed -i s/canary/stable/ /etc/apt/sources.list.d/cairn.list",
	},
	{
		"yum.repos.d", "dnf -y install cairn", "cairn-update.timer", "systemctl start cairn-update.service",
		"sed -i s/rpm-canary/rpm/ /etc/yum.repos.d/cairn.repo",
	},
}

// unattended follows the manual's recipes. A canary gets a new version at once, and a stable machine
// only after the promotion.
func (s *suite) unattended(ctx context.Context) error {
	page, err := os.ReadFile(updatesPage)
	if err != nil {
		return err
	}
	for i, u := range updaters {
		block := regexp.MustCompile("```sh\n([^`]*" + u.marker + "[^`]*)```").FindSubmatch(page)
		if block == nil {
			return fmt.Errorf("%s has no commands for %s", updatesPage, u.marker)
		}
		recipe := strings.NewReplacer("sudo ", "", "https://files.example.com/cairn", "file://"+served).Replace(string(block[1]))
		for _, stable := range []bool{false, true} {
			if err := s.followRecipe(ctx, fmt.Sprintf("auto-%d-%t", i, stable), u, recipe, stable); err != nil {
				return fmt.Errorf("%s, stable=%t: %w", u.timer, stable, err)
			}
		}
	}
	return nil
}

func (s *suite) followRecipe(ctx context.Context, name string, u updater, recipe string, stable bool) error {
	m, err := s.machine(ctx, name)
	if err != nil {
		return err
	}
	defer m.off()
	out := filepath.Join(m.root, served)
	restarts, last := -1, ""
	after := func(script string, publish ...string) (installed string) {
		if err == nil {
			_, err = run(append([]string{"env", "CAIRN_GPG_KEY=" + os.Getenv("CAIRN_GPG_KEY"), "GNUPGHOME=" + os.Getenv("GNUPGHOME"), "packaging/repositories.sh"}, publish...)...)
		}
		if err == nil {
			_, err = m.do("sh", "-ec", script)
		}
		if err == nil {
			installed, err = m.do("cairn", "version")
		}
		if installed != last {
			restarts, last = restarts+1, installed
		}
		if err == nil {
			err = m.runs(ctx, strings.TrimSpace(installed), restarts)
		}
		return installed
	}
	// There is no network, and Debian has no release number for dnf.
	script := ": >/etc/apt/sources.list; mkdir -p /etc/yum.repos.d /etc/dnf/vars; echo 1 >/etc/dnf/vars/releasever\n" + recipe + "systemctl is-enabled " + u.timer + "\n"
	if stable {
		script += u.stable + "\n"
	}
	first := after(script+u.install+"; echo '# edited' >>/etc/cairn/cairn.toml", s.old, out)
	second := after(u.job, s.packages, out, "canary")
	third := after(u.job, "--promote", out)
	if err == nil && (first == third || (second == first) != stable) {
		return fmt.Errorf("the machine ran %s, then %s, and %s after the promotion", first, second, third)
	}
	return err
}

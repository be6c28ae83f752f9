package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Where a machine has the repositories, and what its package managers are told. The manual says the
// same, with the address of a web server.
const (
	served     = "/srv/cairn"
	aptSource  = "deb [signed-by=" + served + "/cairn.asc] file:" + served + "/apt stable main\n"
	signedRepo = "[cairn]\nname=cairn\nbaseurl=file://" + served + "/rpm\ngpgcheck=1\nrepo_gpgcheck=1\ngpgkey=file://" + served + "/cairn.asc\n"
)

// signed installs from the signed repositories, with apt and with dnf. Neither takes a list that was
// changed after it was signed.
func (s *suite) signed(ctx context.Context) error {
	m, err := s.machine(ctx, "signed")
	if err != nil {
		return err
	}
	defer m.off()
	for file, text := range map[string]string{
		"etc/apt/sources.list.d/cairn.list": aptSource,
		"etc/yum.repos.d/cairn.repo":        signedRepo,
		"etc/apt/sources.list":              "", // there is no network
	} {
		name := filepath.Join(m.root, file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
			return err
		}
	}
	for _, way := range []struct{ list, forget, install, remove string }{
		{
			"apt/dists/stable/InRelease", "rm -rf /var/lib/apt/lists",
			"apt-get update --error-on=any && apt-get install -y cairn", "apt-get purge -y cairn",
		},
		{
			"rpm/repodata/repomd.xml", "dnf clean all",
			"dnf -y --releasever=1 install cairn", "true",
		},
	} {
		if err := m.serve(s.repositories); err != nil {
			return err
		}
		list := filepath.Join(m.root, served, way.list)
		b, err := os.ReadFile(list)
		if err != nil {
			return err
		}
		changed := append([]byte{}, b...)
		changed[len(b)/3] ^= 1
		if err := os.WriteFile(list, changed, 0o644); err != nil {
			return err
		}
		if out, err := m.do("sh", "-c", way.install); err == nil {
			return fmt.Errorf("%s was changed, and is taken all the same:\n%s", way.list, out)
		}
		if err := os.WriteFile(list, b, 0o644); err != nil {
			return err
		}
		if _, err := m.do("sh", "-c", way.forget+" && "+way.install); err != nil {
			return err
		}
		if _, err := m.near(s.round); err != nil {
			return err
		}
		if _, err := m.do("sh", "-c", way.remove); err != nil {
			return err
		}
	}
	return nil
}

// serve copies the repositories into the machine.
func (m *machine) serve(repositories string) error {
	to := filepath.Join(m.root, served)
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(filepath.Dir(to), 0o755)); err != nil {
		return err
	}
	_, err := run("cp", "-r", repositories, to)
	return err
}

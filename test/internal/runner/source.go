package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const dirtySuffix = "-dirty"

// git runs Git commands until one fails, and keeps that error.
type git struct {
	env []string
	err error
}

func (g *git) run(args ...string) string {
	if g.err != nil {
		return ""
	}
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), g.env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		g.err = fmt.Errorf("%v: %w: %s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func describeHead() (commit, label string, err error) {
	var g git
	commit = g.run("rev-parse", "HEAD")
	label = g.run("describe", "--always", "--dirty="+dirtySuffix, "--exclude", "*")
	return commit, label, g.err
}

// commitWorkingTree returns HEAD, or a child of it with the changed and untracked files. The same
// files give the same commit. The checkout's index and branches do not change.
func commitWorkingTree() (commit, label string, err error) {
	dir, err := os.MkdirTemp("", "cairn-index.")
	if err != nil {
		return "", "", err
	}
	g := git{env: []string{"GIT_INDEX_FILE=" + filepath.Join(dir, "index")}}
	commit = g.run("rev-parse", "HEAD")
	label = g.run("rev-parse", "--short", commit)
	g.run("read-tree", commit)
	g.run("add", "--all")
	if tree := g.run("write-tree"); tree != g.run("rev-parse", commit+"^{tree}") {
		date := g.run("log", "-1", "--no-show-signature", "--format=%cI", commit)
		for _, role := range []string{"GIT_AUTHOR", "GIT_COMMITTER"} {
			g.env = append(g.env, role+"_NAME=runner", role+"_EMAIL=runner@localhost", role+"_DATE="+date)
		}
		commit = g.run("commit-tree", "--no-gpg-sign", "-p", commit, "-m", "Uncommitted changes", tree)
		label += dirtySuffix
	}
	return commit, label, errors.Join(g.err, os.RemoveAll(dir))
}

// checkOut clones the repository at a commit, unless dir exists. A clone of a local path has all
// objects, also those on no branch, and is safe from a later garbage collection in the original.
func checkOut(commit, dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	partial := dir + ".partial"
	g := git{err: os.RemoveAll(partial)}
	g.run("clone", "--quiet", "--no-checkout", ".", partial)
	g.run("-C", partial, "checkout", "--quiet", "-B", "tested", commit)
	if g.err != nil {
		return g.err
	}
	return os.Rename(partial, dir)
}

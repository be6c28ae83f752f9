// Command api compares the exported Go API of two checkouts of a module, outside test/. It prints
// each incompatible change that the list of accepted changes lacks, and each entry of that list
// that matches no change. It is a module of its own, so that its dependencies stay out of cairn's.
//
// Usage: api OLD_DIR NEW_DIR [ACCEPTED_FILE]
package main

import (
	"errors"
	"fmt"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) < 3 || len(os.Args) > 4 {
		fmt.Fprintln(os.Stderr, "usage: api OLD_DIR NEW_DIR [ACCEPTED_FILE]")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL Go API:", err)
		os.Exit(1)
	}
}

func run(oldDir, newDir string, acceptedFiles []string) error {
	old, err := load(oldDir)
	if err != nil {
		return err
	}
	now, err := load(newDir)
	if err != nil {
		return err
	}
	var accepted []string
	for _, name := range acceptedFiles {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
				accepted = append(accepted, line)
			}
		}
	}
	changes := incompatible(old, now)
	if problems := unaccepted(changes, accepted); len(problems) > 0 {
		return errors.New("\n" + strings.Join(problems, "\n"))
	}
	fmt.Printf("ok   Go API: %d packages compared, %d accepted changes\n", len(old), len(changes))
	return nil
}

// api maps import paths to the packages that other modules may import.
type api map[string]*types.Package

func load(dir string) (api, error) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes | packages.NeedImports, Dir: dir}, "./...")
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(loaded) > 0 || len(loaded) == 0 {
		return nil, fmt.Errorf("%s does not compile", dir)
	}
	all := api{}
	for _, p := range loaded {
		if p.Name != "main" && !strings.HasPrefix(p.PkgPath, "cairn/test/") && !strings.Contains(p.PkgPath+"/", "/internal/") {
			all[p.PkgPath] = p.Types
		}
	}
	return all, nil
}

// change is an incompatible change of a name such as cairn/engine/node.Config.Kafka.
type change struct{ name, what string }

// incompatible returns what apidiff reports, except for changes that only say that a type has moved
// and left an alias behind.
func incompatible(old, now api) (changes []change) {
	moves := findMoves(old, now)
	for _, path := range slices.Sorted(maps.Keys(old)) {
		if now[path] == nil {
			changes = append(changes, change{path, "removed"})
			continue
		}
		for _, c := range apidiff.Changes(old[path], now[path]).Changes {
			name, what, _ := strings.Cut(c.Message, ": ")
			name, _, _ = strings.Cut(name, ",") // as in "T.M, method set of *U"
			name = strings.NewReplacer("(*", "", ")", "").Replace(name)
			if c.Compatible || strings.HasPrefix(what, "changed from") && moves.explain(lookUp(old[path], name), lookUp(now[path], name)) {
				continue
			}
			changes = append(changes, change{path + "." + name, what})
		}
	}
	return changes
}

// unaccepted lists the changes that no entry accepts, and the entries that accept nothing. An entry
// is a name, or a prefix followed by "*".
func unaccepted(changes []change, accepted []string) (problems []string) {
	used := map[string]bool{}
	for _, c := range changes {
		i := slices.IndexFunc(accepted, func(entry string) bool {
			prefix, wildcard := strings.CutSuffix(entry, "*")
			return entry == c.name || wildcard && strings.HasPrefix(c.name, prefix)
		})
		if i < 0 {
			problems = append(problems, c.name+": "+c.what)
		} else {
			used[accepted[i]] = true
		}
	}
	for _, entry := range accepted {
		if !used[entry] {
			problems = append(problems, entry+": listed as changed, but it is compatible")
		}
	}
	return problems
}

package host

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// problemsDir, below a Root, has a JSON file for each source of problems.
const problemsDir = "run/cairn-problems"

// Kinds of a Problem.
const (
	UncleanBoot    = "unclean boot"
	UnusedSpace    = "unused space"
	NoUpdateKey    = "no update key"
	KernelOption   = "kernel option"
	FailedRoute    = "failed route"
	StalledNetwork = "stalled network"
)

// Problem is a fault of the machine that the init process of a cairn disk image has found.
type Problem struct {
	Kind   string `json:"Kind"`
	Text   string `json:"Text"`
	Severe bool   `json:"Severe"`
}

// SetProblems replaces the problems of one source. Only one goroutine may use each source.
func (r Root) SetProblems(source string, problems []Problem) error {
	file := filepath.Join(string(r), problemsDir, source)
	text, err := json.Marshal(problems)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return err
	}
	return os.Rename(file, file+".json")
}

// Problems returns the problems of all sources.
func (r Root) Problems() (all []Problem) {
	files, _ := filepath.Glob(filepath.Join(string(r), problemsDir, "*.json")) // the pattern is valid
	for _, file := range files {
		var some []Problem
		if text, err := os.ReadFile(file); err == nil && json.Unmarshal(text, &some) == nil {
			all = append(all, some...)
		}
	}
	return all
}

package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestTheUpdateKeyIsCreatedOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cairn", "update.key")
	if err := ensureUpdateKey(file); err != nil {
		t.Fatal(err)
	}
	first := read(t, file)
	_, unusable := (&buildOptions{board: "amd64", version: "v1", trust: file}).identity()
	if err := errors.Join(unusable, ensureUpdateKey(file)); err != nil || !bytes.Equal(first, read(t, file)) {
		t.Errorf("the key is unusable or was replaced: %v", err)
	}
	if info, _ := os.Stat(file); runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("the key has the mode %v", info.Mode())
	}
}

package card

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestCutPowerLosesThePageCache(t *testing.T) {
	needCard(t)
	c, err := Mount(filepath.Join(t.TempDir(), "card"), Model{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	name := filepath.Join(c.Dir, "file")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) error { _, err := f.WriteString(text); return err }
	if err := errors.Join(write("synced"), f.Sync(), write(" cached"), c.CutPower(func() { _ = f.Close() })); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(name); string(text) != "synced" {
		t.Errorf("the file holds %q, error %v", text, err)
	}
}

package datadir

import (
	"testing"

	"cairn/platform/vfs"
)

// A directory of an older cairn is known by what its box.toml does not say.
func TestStrict(t *testing.T) {
	fs := vfs.NewMem()
	for dir, text := range map[string]string{"new": "", "older": "format = 1\nid = 1\ncluster = \"x\"\n"} {
		if text != "" {
			if err := fs.MkdirAll(dir); err != nil {
				t.Fatal(err)
			}
			if err := vfs.WriteFile(fs, dir+"/"+File, []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		if id, err := Read(fs, dir); err != nil || id.Strict || (id.Number != 0) != (text != "") {
			t.Errorf("%s: %+v %v", dir, id, err)
		}
	}
	if err := fs.MkdirAll("made"); err != nil {
		t.Fatal(err)
	}
	made, err := ReadOrMake(fs, "made", 3)
	if err != nil || !made.Strict || made.Number != 3 {
		t.Fatalf("made by this build: %+v %v", made, err)
	}
	if again, err := ReadOrMake(fs, "made", 1); err != nil || again != made {
		t.Errorf("read again: %+v %v", again, err)
	}
}

func TestTheDataDirectoryIsDurable(t *testing.T) {
	fs := vfs.NewMem()
	if err := Make(fs, "/srv/cairn/data"); err != nil {
		t.Fatal(err)
	}
	fs.PowerOff()
	if _, err := fs.CrashStrict().Stat("/srv/cairn/data"); err != nil {
		t.Fatal(err)
	}
}

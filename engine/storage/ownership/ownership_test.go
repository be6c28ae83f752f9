package ownership

import (
	"errors"
	"path"
	"strings"
	"testing"

	"cairn/platform/vfs"
)

// disk creates files from words of the form PATH or PATH:CONTENT.
func disk(t *testing.T, files string) vfs.FS {
	fs := vfs.NewMem()
	for file := range strings.FieldsSeq(files) {
		name, content, _ := strings.Cut(file, ":")
		if err := errors.Join(fs.MkdirAll(path.Dir(name)), vfs.WriteFile(fs, name, []byte(content))); err != nil {
			t.Fatal(err)
		}
	}
	return fs
}

func TestCheckSystem(t *testing.T) {
	for files, refused := range map[string]bool{
		"":                                  false,
		"/a/log/lost+found/x /a/log/readme": false,
		"/zk/version-2/log.1":               false,
		"/a/log/meta.properties:node.id=1 /a/log/t-0/x":         false,
		"/a/log/meta.properties.copy /a/log/t-0/x":              false,
		"/a/log/meta.properties:cluster.id=k /a/log/.ballast.0": false,
		"/a/log/meta.properties:cluster.id=k":                   true,
		"/a/log/meta.properties:broker.id=0":                    true,
		"/a/meta.properties:cluster.id=k":                       true,
		"/zk/cairn/meta.properties:cluster.id=k":                true,
		"/a/log/t-0/x":                                          true,
		"/a/log/version-2/log.1":                                true,
	} {
		if err := CheckSystem(disk(t, files), "/zk/cairn", []string{"/a/log"}); (err != nil) != refused {
			t.Errorf("%s: %v", files, err)
		}
	}
}

func TestTheNodeOrItsClusterOwnsADirectory(t *testing.T) {
	fs := disk(t, "/log/t-0/x /log/meta.properties")
	if err := errors.Join(Owner{}.Check(fs, "/log"), Owner{"n", "c"}.Record(fs, "/log"), Owner{"n", ""}.Record(fs, "/log")); err != nil {
		t.Fatal(err)
	}
	for o, owns := range map[Owner]bool{{"n", ""}: true, {"n", "d"}: true, {"m", "c"}: true, {"m", "d"}: false, {"m", ""}: false, {}: false} {
		if err := o.Check(fs, "/log"); (err == nil) != owns {
			t.Errorf("%v: %v", o, err)
		}
	}
	if err := errors.Join(vfs.FlipBit(fs, "/log/"+nameOwner, 0, 1), Owner{Node: "n"}.Check(fs, "/log")); err != nil {
		t.Errorf("after a flipped bit: %v", err)
	}
}

func TestResetNeedsAnEmptyDirectoryOfAnotherOwner(t *testing.T) {
	for _, c := range []struct {
		files, node string
		reset       bool
	}{{"", "new", true}, {"", "old", false}, {"/log/t-0/x", "new", false}} {
		fs := disk(t, "/log/meta.properties:node.id=1 "+c.files)
		err := errors.Join(Owner{Node: "old"}.Record(fs, "/log"), Owner{Node: c.node}.Reset(fs, "/log"))
		if err != nil || (readMeta(fs, "/log") == nil) != c.reset {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

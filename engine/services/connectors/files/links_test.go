package files

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestEveryLinkOfAPathIsChecked(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "*.log"})
	var err error
	r.dir, err = filepath.EvalSymlinks(r.dir)
	r.must(errors.Join(err, os.MkdirAll(r.path("real/inner"), 0o700)))
	r.append("real/file", "a\n")
	r.append("other", "b\n")
	for name, target := range map[string]string{
		"relative": "real/file", "absolute": r.path("real/file"), "chain": "relative", "directory": "real/", "deep": "real/inner", "up": "deep/../file", "loop": "loop",
	} {
		r.must(os.Symlink(target, r.path(name)))
	}
	info, err := os.Stat(r.path("real/file"))
	r.must(err)
	for name, links := range map[string]int{"real/file": 0, "relative": 1, "absolute": 1, "chain": 2, "directory/file": 1, "up": 2} {
		for trusted := 0; trusted <= links; trusted++ {
			seen := 0
			err := followLinks(r.path(name), inodeOf(info), func(uint32) bool { seen++; return seen <= trusted })
			if (err == nil) != (trusted == links) {
				t.Errorf("%s with %d of %d links trusted: %v", name, trusted, links, err)
			}
		}
	}
	for name, want := range map[string]error{"other": errLinksChanged, "loop": syscall.ELOOP, "missing": os.ErrNotExist} {
		if err := followLinks(r.path(name), inodeOf(info), func(uint32) bool { return true }); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestOnlyLinksOfTheOwnerAreFollowed(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "*.log"})
	r.append("current", "entry\n")
	r.append("key", "secret\n")
	r.must(errors.Join(os.Symlink("current", r.path("app.log")), os.Symlink("key", r.path("planted.log"))))
	const app = 1234
	if err := errors.Join(os.Lchown(r.path("app.log"), app, app), os.Chown(r.path("current"), app, app), os.Lchown(r.path("planted.log"), app, app)); err != nil {
		t.Skip("only root can give a link to another user")
	}
	r.want("entry")
	if p := r.follower.problems[string(codeUnreadable)]; !p.Bad || !strings.Contains(p.Text, "planted.log belongs to user 1234") {
		t.Errorf("the problems are %v", r.follower.problems)
	}
}

package files

import (
	"os"
	"strings"
	"testing"
)

// reuseInode has the effect of deleting a file and creating another that gets its inode.
func (r *rig) reuseInode(deleted, created, data string) {
	r.rename(deleted, created)
	r.truncate(created, 0)
	r.append(created, data)
}

func TestAnArchiveWithTheInodeAndBannerOfALogIsAnotherFile(t *testing.T) {
	line := strings.Repeat("b", 200)
	text := "banner\n" + line + "\n"
	archive := gzipped(text)
	for name, written := range map[string]int{"complete": len(archive), "in progress": len(archive) - 12} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, map[string]string{"paths": "app.log"})
			r.append("app.log", "banner\na\n")
			r.want("banner", "a")
			r.stop()
			r.append("app.log.2.gz", gzipped("banner\na\nlate\n"))
			r.reuseInode("app.log", "app.log.1.gz", archive[:written])
			r.append("app.log", "")
			if written < len(archive) {
				r.append("app.log.1", text)
				r.settle()
				r.append("app.log.1.gz", archive[written:])
				r.must(os.Remove(r.path("app.log.1")))
			}
			r.want("banner", "a", "late", "banner", line)
			r.wantIncidents()
			r.wantIdle()
		})
	}
}

func TestAFileWithTheInodeOfAnExpiredArchiveIsReadWhole(t *testing.T) {
	for name, c := range map[string]struct{ path, data, line string }{
		"same size": {"app.log.1.gz", gzipped("banner\nba\n"), "ba"},
		"larger":    {"app.log.1.gz", gzipped("banner\nlonger\n"), "longer"},
		"plain":     {"app.log.1", "banner\nlonger\n", "longer"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, map[string]string{"paths": "app*"})
			r.append("app.log.2.gz", gzipped("banner\nab\n"))
			r.append("app.log", "")
			r.want("banner", "ab")
			r.stop()
			r.reuseInode("app.log.2.gz", c.path, c.data)
			r.want("banner", "ab", "banner", c.line)
			r.wantIncidents()
			r.wantIdle()
		})
	}
}

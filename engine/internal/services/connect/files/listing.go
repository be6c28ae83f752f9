package files

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/bmatcuk/doublestar/v4"

	"cairn/engine/internal/services/connect/collect"
)

// patterns select the files to follow.
type patterns struct{ include, exclude []string }

func (p patterns) match(path string) bool {
	matches := func(pattern string) bool { return doublestar.MatchUnvalidated(filepath.Clean(pattern), path) }
	excludes := func(pattern string) bool {
		return matches(pattern) || doublestar.MatchUnvalidated(pattern, filepath.Base(path))
	}
	return slices.ContainsFunc(p.include, matches) && !slices.ContainsFunc(p.exclude, excludes)
}

// expand returns the selected paths in order. It adds what prevents reading to the problems.
func (p patterns) expand(problems problems) (paths []string) {
	for _, pattern := range p.include {
		found, _ := doublestar.FilepathGlob(pattern) // the pattern is valid, and I/O errors are ignored
		if len(found) == 0 {
			problems.noMatch(pattern)
		}
		for _, path := range found {
			if extension := filepath.Ext(path); slices.Contains([]string{".xz", ".bz2", ".zst", ".zip", ".lz4"}, extension) {
				problems.add(extension, false, "files that end in %s are skipped; of the compressed formats, only gzip is read", extension)
			} else if p.match(path) {
				paths = append(paths, path)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// unrotated returns the names from which rotation may have produced a name:
//
//	app.log.1  app.log.2.gz  app.log-20260314  app.log.gz  app-2026-03-14.log
func unrotated(name string) (origins []string) {
	// stems returns what can precede a separator and a number or date of some minimum length.
	stems := func(text string, digitsMin int) (found []string) {
		digits := 0
		for i := len(text) - 1; i > 0; i-- {
			switch c := text[i]; {
			case c >= '0' && c <= '9':
				digits++
			case !strings.ContainsRune(".-_T", rune(c)):
				return found
			case c != 'T' && digits >= digitsMin && text[i+1] >= '0' && text[i+1] <= '9':
				found = append(found, text[:i])
			}
		}
		return found
	}
	name, compressed := strings.CutSuffix(name, ".gz")
	origins = stems(name, 1)
	if extension := filepath.Ext(name); extension != "" {
		for _, stem := range stems(strings.TrimSuffix(name, extension), len("20260314")) {
			origins = append(origins, stem+extension)
		}
	}
	slices.Reverse(origins) // the shortest first
	if compressed {
		origins = append(origins, name)
	}
	return origins
}

// candidate is a file that a scan has found.
type candidate struct {
	path string
	info os.FileInfo
	// origin is the path of the log that the file belongs to: its own, or the one it was rotated from.
	origin string
	// matched tells whether the patterns select the file itself.
	matched bool
	taken   bool
}

func (c *candidate) modified() int64 { return c.info.ModTime().UnixNano() }

// listing is the files that one scan has found, the oldest first.
type listing struct {
	all      []*candidate
	byInode  map[inode]*candidate
	byOrigin map[string][]*candidate
	paths    map[string]bool
}

// list finds the selected files, and the rotated files of those and of the known logs.
func list(p patterns, known map[string]*family, problems problems) *listing {
	l := &listing{byInode: map[inode]*candidate{}, byOrigin: map[string][]*candidate{}, paths: map[string]bool{}}
	matched, directories := map[string]bool{}, map[string]bool{}
	paths := p.expand(problems)
	for _, path := range paths {
		matched[path], directories[filepath.Dir(path)] = true, true
	}
	for origin := range known {
		directories[filepath.Dir(origin)] = true
	}
	originOf := func(path string) string {
		for _, origin := range unrotated(path) {
			if known[path] == nil && (matched[origin] || known[origin] != nil) {
				return origin
			}
		}
		return path
	}
	for _, path := range paths {
		l.add(path, originOf(path), true, problems)
	}
	for _, directory := range slices.Sorted(maps.Keys(directories)) {
		entries, _ := os.ReadDir(directory) // without the right to list it, only the selected files are read
		for _, e := range entries {
			path := filepath.Join(directory, e.Name())
			if origin := originOf(path); origin != path && !matched[path] {
				l.add(path, origin, false, problems)
			}
		}
	}
	// At equal times, app.log.2 is older than app.log.1.
	slices.SortFunc(l.all, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(a.modified(), b.modified()), cmp.Compare(b.path, a.path))
	})
	for _, c := range l.all {
		l.byOrigin[c.origin] = append(l.byOrigin[c.origin], c)
	}
	return l
}

func (l *listing) add(path, origin string, matched bool, problems problems) {
	info, err := os.Stat(path)
	if err != nil {
		problems.unreadable(path, err)
		return
	}
	if l.paths[path] = true; info.Mode().IsRegular() && l.byInode[inodeOf(info)] == nil {
		c := &candidate{path: path, info: info, origin: origin, matched: matched}
		l.all, l.byInode[inodeOf(info)] = append(l.all, c), c
	}
}

// findInode looks for a file in a directory, under any name.
func findInode(directory string, want inode) (path string, _ os.FileInfo) {
	entries, _ := os.ReadDir(directory)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() && inodeOf(info) == want {
			return filepath.Join(directory, e.Name()), info
		}
	}
	return "", nil
}

// problem is something that keeps files from being read.
type problem struct {
	bad  bool
	text string
}

// problems holds one problem for each cause, however many files it affects.
type problems map[string]problem

func (p problems) add(cause string, bad bool, format string, args ...any) {
	if _, known := p[cause]; !known {
		p[cause] = problem{bad, fmt.Sprintf(format, args...)}
	}
}

func (p problems) noMatch(pattern string) {
	base, _ := doublestar.SplitPattern(filepath.Clean(pattern))
	_, err := os.ReadDir(base)
	switch hidden := sandboxSetting(pattern); {
	case errors.Is(err, fs.ErrPermission):
		p.unreadable(base, err)
	case hidden != "":
		p.add(hidden, true, "no file matches %s, and the package's service cannot see that directory; %s", pattern, collect.DropIn(hidden))
	default:
		p.add(pattern, false, "no file matches %s yet", pattern)
	}
}

func (p problems) unreadable(path string, err error) {
	switch {
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, errReplaced): // rotation is in progress
	case errors.Is(err, fs.ErrPermission):
		settings := accessSettings(path)
		advice := collect.DropIn(settings...)
		if slices.Contains(settings, readAnyFile) {
			advice = "make it readable for cairn's user or group; or, to let cairn read every file of this machine, " + advice
		}
		p.add(advice, true, "cairn has no permission to read %s; %s", path, advice)
	default:
		p.add("read", true, "cannot read %s: %v", path, err)
	}
}

// sandboxSetting returns the setting that lets the package's service see a path that its sandbox hides.
func sandboxSetting(path string) string {
	below := func(directories ...string) bool {
		return slices.ContainsFunc(directories, func(d string) bool { return strings.HasPrefix(path+"/", d+"/") })
	}
	switch {
	case os.Getenv("RUNTIME_DIRECTORY") != "/run/cairn": // not that service
	case below("/home", "/root", "/run/user"):
		return "ProtectHome=read-only"
	case below("/tmp", "/var/tmp"):
		return "PrivateTmp=no"
	}
	return ""
}

const readAnyFile = "AmbientCapabilities=CAP_DAC_READ_SEARCH"

// accessSettings returns the least that the package's service needs to read a path.
func accessSettings(path string) (settings []string) {
	if hidden := sandboxSetting(path); hidden != "" {
		settings = append(settings, hidden)
	}
	info, err := os.Stat(path)
	for ; err != nil && path != "/"; info, err = os.Stat(path) {
		path = filepath.Dir(path) // the directory that cannot be entered
	}
	if err == nil && settings != nil && info.Mode().Perm() == 0 { // systemd's stand-in for a hidden directory
		return settings
	}
	if err == nil && info.Mode()&0o040 != 0 {
		if gid := info.Sys().(*syscall.Stat_t).Gid; gid != 0 {
			name := strconv.Itoa(int(gid))
			if group, err := user.LookupGroupId(name); err == nil {
				name = group.Name
			}
			return append(settings, "SupplementaryGroups="+name)
		}
	}
	return append(settings, "CapabilityBoundingSet=CAP_DAC_READ_SEARCH", readAnyFile)
}

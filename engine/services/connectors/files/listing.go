package files

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/bmatcuk/doublestar/v4"
)

// patterns select the files to follow.
type patterns struct{ include, exclude []string }

func (p patterns) match(path string) bool { return matchAny(p.include, path) && !p.excludes(path) }

func (p patterns) excludes(path string) bool {
	return matchAny(p.exclude, path) || matchAny(p.exclude, filepath.Base(path))
}

func matchAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return doublestar.MatchUnvalidated(filepath.Clean(pattern), path) })
}

// expand returns the selected paths in order. It adds what prevents reading to the problems.
func (p patterns) expand(problems problems) (paths []string) {
	for _, pattern := range p.include {
		found, _ := doublestar.FilepathGlob(pattern) // the pattern is valid, and I/O errors are ignored
		if len(found) == 0 {
			problems.noMatch(pattern)
		}
		for _, path := range found {
			if extension := filepath.Ext(path); slices.Contains([]string{".xz", ".bz2", ".zip", ".lz4"}, extension) {
				problems.add(codeCompression, extension, "files that end in %s are skipped; of the compressed formats, only gzip and zstd are read", extension)
			} else if p.match(path) {
				paths = append(paths, path)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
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
	target  string // where the path leads, if it is a symbolic link
	serial  string // the number or date of a rotated file
	// uncommon means that a rotated file is in zstd, or was found by unnumbered or beside another name
	// of its log.
	uncommon, doubtful bool
	sighting           *sighting
}

func (c *candidate) modified() int64 { return c.info.ModTime().UnixNano() }

func (c *candidate) open() (*content, error) { return openContent(c.path, inodeOf(c.info)) }

// listing is the files that one scan has found, by modification time.
type listing struct {
	all      []*candidate
	origins  []string
	byInode  map[inode]*candidate
	byOrigin map[string][]*candidate
	byPath   map[string]*candidate
	// logs maps each name of a log to its origin. Links give a log several names.
	logs map[string]string
}

// list finds the selected files, and the rotated files of those and of the known logs.
func list(p patterns, known *table, problems problems) *listing {
	n := len(known.files)
	l := &listing{
		byInode: make(map[inode]*candidate, n), byOrigin: make(map[string][]*candidate, n),
		byPath: make(map[string]*candidate, n), logs: make(map[string]string, n),
	}
	l.addSelected(p.expand(problems), known, problems)
	directories := map[string]bool{}
	for name := range l.logs {
		directories[filepath.Dir(name)] = true
	}
	for _, directory := range slices.Sorted(maps.Keys(directories)) {
		entries, _ := os.ReadDir(directory) // without the right to list it, only the selected files are read
		for _, e := range entries {
			if path := filepath.Join(directory, e.Name()); l.byPath[path] == nil && known.families[path] == nil {
				if c := l.classify(path, false); c.origin != path && (!c.uncommon || !p.excludes(path)) {
					l.add(&c, problems)
				}
			}
		}
	}
	// At equal times, app.log.2 is older than app.log.1.
	slices.SortFunc(l.all, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(a.modified(), b.modified()), cmp.Compare(b.path, a.path))
	})
	for _, c := range l.all {
		if l.byOrigin[c.origin] == nil {
			l.origins = append(l.origins, c.origin)
		}
		l.byOrigin[c.origin] = append(l.byOrigin[c.origin], c)
	}
	return l
}

// addSelected adds the known logs first, so that a new link does not rename one.
func (l *listing) addSelected(paths []string, known *table, problems problems) {
	for _, f := range known.files {
		if f.Target != "" {
			l.logs[string(f.Target)] = string(f.Origin)
		}
	}
	for origin, log := range known.families {
		if l.logs[origin] = origin; log.Target != "" && known.families[string(log.Target)] == nil {
			l.logs[string(log.Target)] = origin
		}
	}
	for _, path := range paths {
		l.logs[path] = path
	}
	for _, path := range paths {
		if known.families[path] != nil {
			l.add(&candidate{path: path, origin: path, matched: true}, problems)
		}
	}
	for _, path := range paths {
		if known.families[path] == nil {
			c := l.classify(path, true)
			l.add(&c, problems)
		}
	}
}

// classify finds the log that a path belongs to by its name.
func (l *listing) classify(path string, matched bool) candidate {
	c := candidate{path: path, origin: path, matched: matched}
	for _, name := range unrotated(path) {
		if origin, ok := l.logs[name]; ok {
			c.origin, c.serial, c.uncommon = origin, serial(path, name), origin != name || isZstd(path)
			return c
		}
	}
	if name, doubtful := unnumbered(path); l.logs[name] != "" && (!doubtful || !matched) {
		c.origin, c.serial, c.uncommon, c.doubtful = l.logs[name], serial(path, name), true, doubtful
	}
	return c
}

func (l *listing) add(c *candidate, problems problems) {
	var err error
	if c.info, err = os.Lstat(c.path); err == nil && c.info.Mode()&os.ModeSymlink != 0 {
		if c.info, err = os.Stat(c.path); c.path == c.origin {
			c.target, _ = filepath.EvalSymlinks(c.path) // for a dangling link, the family has the former one
		}
	}
	if err != nil {
		problems.unreadable(c.path, err)
		return
	} else if !c.info.Mode().IsRegular() {
		return
	}
	first := l.byInode[inodeOf(c.info)]
	if first == nil {
		first, l.all, l.byInode[inodeOf(c.info)] = c, append(l.all, c), c
	}
	if l.byPath[c.path] = first; c.matched {
		l.logs[c.path] = first.origin
	}
	if c.target != "" {
		l.logs[c.target] = first.origin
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

package slot

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// fate is what a version does when it runs.
type fate int

const (
	works       fate = iota
	crashes          // at once, or hangs until the watchdog resets the machine
	crashesLate      // after Recover
	isSick           // runs, and does not do as well as the old version
	fates
)

type build struct {
	version string
	number  int // orders versions for systemd-boot
	index   uint64
	fate    fate
	boots   int
}

// file is an entry of the modelled FAT. One whose build is nil has no content.
type file struct {
	*build
	whole bool
}

// world is a machine with a boot partition, META and a boot loader. The power fails at some of its
// operations on the disk. How says what such an operation leaves: nothing of it, half or all.
type world struct {
	t testing.TB
	platform
	files    map[string]file
	text     map[string]string
	meta     []byte
	booted   Slot
	running  Update
	once     bool // the firmware was told of a trial
	ops      int
	cuts     map[int]int // operation to how
	indexMax uint64      // of the versions that were kept
	tried    bool
	failures map[string]string // why each version was not kept
}

type cut struct{}

// platform is a boot loader and what the image was flashed with.
type platform struct {
	loader       Loader
	shortIDs     bool // systemd-boot's ids omit the boot counter, as in version 257.13
	trialEntries bool
}

func newWorld(t testing.TB, p platform, cuts map[int]int) *world {
	w := &world{t: t, platform: p, cuts: cuts, meta: make([]byte, metaDistance+metaCopy), failures: map[string]string{}}
	first := file{&build{version: "first", number: 5, index: 5}, true}
	if p.loader == (Tryboot{}) {
		w.files = map[string]file{"cairn-a": first}
		text := "arm_64bit=1\nos_prefix=cairn-a/\n"
		w.text = map[string]string{"config.txt": text, "tryboot.txt": text}
	} else {
		w.files = map[string]file{"EFI/Linux/cairn-a.efi": first}
	}
	if p.trialEntries {
		for _, s := range []Slot{A, B} {
			name, text := TrialEntry(s)
			w.files[name] = file{&build{version: text}, true} // the model keeps a file's text as its version
		}
	}
	return w
}

func (w *world) op(half, all func()) {
	w.ops++
	how, fails := w.cuts[w.ops]
	switch {
	case fails && how == 1:
		half()
	case !fails || how == 2:
		all()
	}
	w.checkProven()
	if fails {
		panic(cut{})
	}
}

func nothing() {}

// checkProven asserts what all rules are for: there is a slot without a counter that works.
func (w *world) checkProven() {
	if w.loader == (Tryboot{}) {
		_, rest, _ := strings.Cut(w.text["config.txt"], "os_prefix=")
		if f := w.files[strings.TrimSuffix(rest, "/\n")]; f.build != nil && f.whole && f.fate == works {
			return
		}
	}
	for name, f := range w.files {
		if strings.HasSuffix(name, ".efi") && !strings.Contains(name, "+") && f.build != nil && f.whole && f.fate == works {
			return
		}
	}
	w.t.Fatalf("after operation %d no slot is left that always starts and works: %v %q", w.ops, w.files, w.text)
}

// ReadAt, WriteAt and Sync are the partition META. A cut can tear a write.
func (w *world) ReadAt(p []byte, off int64) (int, error) { return copy(p, w.meta[off:]), nil }

func (w *world) WriteAt(p []byte, off int64) (int, error) {
	w.op(func() { copy(w.meta[off:], p[:25]) }, func() { copy(w.meta[off:], p) })
	return len(p), nil
}

func (w *world) Sync() error { return nil }

func (w *world) rename(from, to string) {
	f, ok := w.files[from]
	if !ok {
		w.t.Fatalf("rename %s, which is not there: %v", from, w.files)
	}
	w.op(func() { w.files[to] = file{} }, func() { delete(w.files, from); w.files[to] = f })
}

func (w *world) carryOut(p Plan) {
	for _, s := range p.Steps {
		switch s := s.(type) {
		case Rename:
			w.rename(s.From, s.To)
		case Remove:
			w.op(nothing, func() { delete(w.files, s.Name) })
		case Patch:
			text := []byte(w.text[s.Name])
			text[s.At] = s.Byte
			w.op(nothing, func() { w.text[s.Name] = string(text) })
		case Record:
			if err := Store(w, s.Meta); err != nil {
				w.t.Fatal(err)
			}
			w.tried = w.tried || s.Meta.Trial.Slot != 0
		}
	}
	w.once = p.Once
}

func (w *world) machine() Machine {
	meta, err := Load(w)
	if err != nil && !errors.Is(err, ErrNoMeta) {
		w.t.Fatal(err)
	}
	if why := meta.Failure; why.Version != "" {
		w.failures[why.Version] = why.Why
	}
	m := Machine{Loader: w.loader, Meta: meta, Booted: w.booted, Running: w.running}
	for name, f := range w.files {
		size := int64(0)
		if f.build != nil {
			size = 100
		}
		m.Files = append(m.Files, File{Name: name, Size: size})
	}
	for name, text := range w.text {
		m.Files = append(m.Files, File{Name: name, Size: int64(len(text)), Text: text})
	}
	return m
}

// entry is one that systemd-boot found. left is -1 without a counter.
type entry struct {
	path, id, sortKey string
	left, done        int
	file
}

// entryOf returns the boot entry that a file defines, if any.
func (w *world) entryOf(name string, f file) (e entry, ok bool) {
	e = entry{path: name, id: path.Base(name), sortKey: "cairn", left: -1, done: -1, file: f}
	switch {
	case f.build == nil:
		return e, false
	case path.Ext(name) == ".conf":
		for line := range strings.Lines(f.version) {
			switch key, value, _ := strings.Cut(strings.TrimSpace(line), " "); key {
			case "sort-key":
				e.sortKey = value
			case "efi":
				e.file = w.files[strings.TrimPrefix(value, "/")]
			}
		}
	case path.Ext(name) != ".efi":
		return e, false
	}
	if i := strings.LastIndexByte(e.id, '+'); i >= 0 {
		e.done = 0
		if n, _ := fmt.Sscanf(e.id[i:], "+%d-%d", &e.left, &e.done); n == 0 {
			w.t.Fatalf("no counter in %s", name)
		}
		if w.shortIDs {
			e.id = e.id[:i] + path.Ext(name)
		}
	}
	return e, e.build != nil
}

// systemdBoot does what systemd's boot.c does, written from its source and not from the rules.
func (w *world) systemdBoot() *build {
	var entries []entry
	for name, f := range w.files {
		if e, ok := w.entryOf(name, f); ok {
			entries = append(entries, e)
		}
	}
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(b2i(a.left == 0), b2i(b.left == 0)), cmp.Compare(a.sortKey, b.sortKey),
			-cmp.Compare(a.number, b.number), -cmp.Compare(a.id, b.id))
	})
	_, pattern, _ := strings.Cut(LoaderConf, "\ndefault ")
	pattern, _, _ = strings.Cut(pattern, "\n")
	chosen := slices.IndexFunc(entries, func(e entry) bool { ok, _ := path.Match(pattern, e.id); return ok })
	if len(entries) == 0 {
		return nil
	}
	e := entries[max(chosen, 0)]
	if e.left >= 0 {
		base, _, _ := strings.Cut(e.path, "+")
		w.rename(e.path, fmt.Sprintf("%s+%d-%d%s", base, max(e.left-1, 0), e.done+1, path.Ext(e.path)))
	}
	w.booted = Selected(strings.ToLower(e.id))
	if !e.whole {
		w.t.Fatalf("%s starts, which is not whole", e.path)
	}
	return e.build
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (w *world) firmware() *build {
	name := "config.txt"
	if w.once {
		name = "tryboot.txt"
	}
	w.once = false
	_, prefix, _ := strings.Cut(w.text[name], "os_prefix=")
	prefix = strings.TrimSpace(prefix)
	w.booted = Prefixed([]byte(prefix + "\x00"))
	f := w.files[strings.TrimSuffix(prefix, "/")]
	if !f.whole {
		w.t.Fatalf("%s starts, which is not whole", prefix)
	}
	return f.build
}

// life is from a start of the machine to its end. It returns what runs at last.
func (w *world) life(updates *[]*build) (runs *build) {
	defer func() {
		if r := recover(); r != nil {
			if r != (cut{}) {
				panic(r)
			}
			w.once, runs = false, nil
		}
	}()
	now := w.boot()
	if now == nil {
		w.t.Fatal("nothing starts")
	}
	if now.boots++; now.fate == crashes {
		return nil
	}
	w.running = Update{now.version, now.index}
	p := w.machine().Recover()
	if w.carryOut(p); p.Restart || now.fate == crashesLate {
		return nil
	}
	m := w.machine()
	if m.Meta.Trial.Slot != 0 {
		p := m.Keep()
		if now.fate == isSick {
			p = m.GoBack("it is sick")
		}
		if w.carryOut(p); p.Restart {
			return nil
		}
		m = w.machine()
	}
	if now.fate != works || now.index < w.indexMax || m.Meta.Index != now.index || m.Meta.Version != now.version {
		w.t.Fatalf("%+v is kept after index %d, with %+v", now, w.indexMax, m.Meta)
	}
	w.indexMax = now.index
	if len(*updates) == 0 {
		return now
	}
	w.update(m, updates)
	return nil
}

func (w *world) boot() *build {
	if w.loader == (Tryboot{}) {
		return w.firmware()
	}
	return w.systemdBoot()
}

func (w *world) update(m Machine, updates *[]*build) {
	b := (*updates)[0]
	u := Update{b.version, b.index}
	place, p, err := m.Prepare(u)
	if (err != nil) != (b.index < w.indexMax) || err != nil && !errors.Is(err, ErrOlder) {
		w.t.Fatalf("index %d where %d is the lowest allowed: %v", b.index, w.indexMax, err)
	}
	if err != nil {
		*updates = (*updates)[1:]
		return
	}
	w.carryOut(p)
	place = strings.TrimSuffix(place, "/")
	w.op(nothing, func() { w.files[place] = file{b, false} })
	w.op(nothing, func() { w.files[place] = file{b, true} })
	*updates = (*updates)[1:]
	w.carryOut(w.machine().Start(u, Health{}))
}

func (w *world) live(updates []*build) *build {
	for range 100 {
		if now := w.life(&updates); now != nil {
			return now
		}
	}
	w.t.Fatalf("the machine never settles: %v %q", w.files, w.text)
	return nil
}

var platforms = []platform{
	{loader: SystemdBoot{}},
	{loader: SystemdBoot{}, trialEntries: true},
	{loader: SystemdBoot{}, trialEntries: true, shortIDs: true},
	{loader: Tryboot{}},
}

// Each update is cut at every operation, and once more at every later one.
func TestPowerCutsAtEveryOperation(t *testing.T) {
	for _, loader := range platforms {
		for f := range fates {
			for number := 4; number <= 6; number++ { // older, the same and newer than what runs
				for how := range 3 {
					uncut := cutTwice(t, loader, secondBuild(number, f), map[int]int{})
					for first, ops := 1, uncut; first <= ops; first++ {
						ops = cutTwice(t, loader, secondBuild(number, f), map[int]int{first: how})
						for second := first + 1; second <= ops; second++ {
							cutTwice(t, loader, secondBuild(number, f), map[int]int{first: how, second: how})
						}
					}
				}
			}
		}
	}
}

func secondBuild(number int, f fate) *build {
	return &build{version: "second", number: number, index: 5, fate: f}
}

// cutTwice updates to b with cuts, and returns how many operations that took.
func cutTwice(t *testing.T, loader platform, b *build, cuts map[int]int) int {
	t.Helper()
	w := newWorld(t, loader, cuts)
	now := w.live([]*build{b})
	if b.fate != works && (now == b || w.tried && w.failures["second"] == "") {
		t.Fatalf("%#v, cuts %v: %s runs, and the failure is %q", loader, cuts, now.version, w.failures["second"])
	}
	if b.fate == works && len(cuts) == 0 && now != b {
		t.Fatalf("%#v: the update to a version with number %d was not kept: %v", loader, b.number, w.failures)
	}
	if b.fate == crashes && len(cuts) == 0 && !loader.loader.Once() && b.boots != 3 {
		t.Fatalf("%#v: a version with number %d got %d attempts", loader, b.number, b.boots)
	}
	return w.ops
}

func TestUpdatesAndPowerCuts(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var updates []*build
		for i := range rapid.IntRange(1, 6).Draw(rt, "updates") {
			updates = append(updates, &build{
				version: fmt.Sprintf("update %d", i), number: rapid.IntRange(3, 7).Draw(rt, "number"),
				index: rapid.Uint64Range(4, 7).Draw(rt, "index"), fate: fate(rapid.IntRange(0, int(fates)-1).Draw(rt, "fate")),
			})
		}
		cuts := rapid.MapOfN(rapid.IntRange(1, 100), rapid.IntRange(0, 2), 0, 20).Draw(rt, "cuts")
		w := newWorld(t, rapid.SampledFrom(platforms).Draw(rt, "loader"), maps.Clone(cuts))
		w.live(updates)
	})
}

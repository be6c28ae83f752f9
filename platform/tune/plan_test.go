package tune

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/platform/host"
	"cairn/platform/host/specimen"
	"cairn/platform/probe"
)

var rewrite = flag.Bool("rewrite", false, "write the plans to testdata instead of comparing them")

// data is where cairn's data are on each machine.
const data = "/var/lib/cairn"

func text(f Facts) string {
	var b strings.Builder
	fmt.Fprintln(&b, f)
	p := f.Plan()
	for _, l := range p.Lines {
		if l.Fits() {
			fmt.Fprintf(&b, "ok      %s is %s\n", l.Name(), l.Has)
		} else {
			fmt.Fprintf(&b, "change  %s from %s to %s: %s\n", l.Name(), l.Has, l.Wants, l.Why)
		}
	}
	for _, n := range p.Notes {
		fmt.Fprintln(&b, "note   ", n)
	}
	return b.String()
}

func TestPlans(t *testing.T) {
	for _, name := range specimen.Names(t) {
		got := text(Look(host.Root(specimen.Tree(t, name)), data))
		file := filepath.Join("testdata", name+".txt")
		if *rewrite {
			if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if want, err := os.ReadFile(file); err != nil || string(want) != got {
			t.Errorf("%s: %v; got\n%s\nwrite it with `go test ./platform/tune -rewrite`", file, err, got)
		}
	}
}

// Of a board that nobody knows, the sentence says what there is to say.
func TestUnknownBoard(t *testing.T) {
	var f Facts
	f.Machine.CPU.Count, f.Machine.Memory.Total, f.Machine.Hypervisor = 2, 1e9, "unknown"
	if got := f.String(); got != "This machine: 2 × unknown processor, 1.0 GB of memory, virtual" {
		t.Error(got)
	}
}

// What a disk was measured to do counts more than what is usual for its kind.
func TestPlanOfAMeasuredDisk(t *testing.T) {
	measured := func(bytesPerSecond int, flush time.Duration) Plan {
		kept := fmt.Sprintf(`{"version": 1, "disks": {"0x89a4f1c3": {"write_bytes_per_second": %d, "flush": {"p99_ns": %d}}}}`,
			bytesPerSecond, flush)
		root := specimen.Tree(t, "raspberry-pi-4-sd", data+"/"+probe.Kept+" = "+kept)
		return Look(host.Root(root), data).Plan()
	}
	wants := func(p Plan, file string) string {
		i := slices.IndexFunc(p.Lines, func(l Line) bool { return l.File == file })
		return p.Lines[i].Wants
	}
	for rate, want := range map[int][2]string{
		300e3: {"4194304", "16777216"}, 9e6: {"8388608", "33554432"}, 23e6: {"16777216", "67108864"},
		26e6: {"16777216", "67108864"}, 1e9: {"67108864", "268435456"},
	} {
		p := measured(rate, time.Millisecond)
		if got := [2]string{wants(p, backgroundBytes), wants(p, dirtyBytes)}; got != want || len(p.Notes) != 1 {
			t.Errorf("%d bytes a second: %v, want %v; %q", rate, got, want, p.Notes)
		}
	}
	if p := measured(1e6, 250*time.Millisecond); !strings.Contains(strings.Join(p.Notes, ""), "up to 250ms") {
		t.Errorf("slow flushes: %q", p.Notes)
	}
}

// facts draws a machine, whatever its kernel says.
func facts(t *rapid.T) Facts {
	kindsOf := []host.Kind{host.SD, host.EMMC, host.SSD, host.NVMe, host.Rotating, host.Virtual, host.Unknown}
	d := host.Disk{
		Name: "disk", Kind: rapid.SampledFrom(kindsOf).Draw(t, "kind"),
		Schedulers: rapid.SliceOfDistinct(rapid.SampledFrom([]string{"none", "noop", "mq-deadline", "deadline", "bfq", "kyber", "cfq"}), rapid.ID[string]).Draw(t, "schedulers"),
	}
	f := Facts{Values: map[string]string{}, Data: host.Location{Device: d.Name, Disks: []string{d.Name}}}
	f.Machine.Disks = []host.Disk{d}
	f.Machine.CPU.Count = rapid.IntRange(0, 300).Draw(t, "cpus")
	f.Machine.Memory.Total = rapid.Uint64Range(0, 1<<42).Draw(t, "memory")
	f.Machine.Memory.Swaps = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) host.Swap {
		return host.Swap{Compressed: rapid.Bool().Draw(t, "compressed"), Disks: []string{d.Name}}
	}), 0, 2).Draw(t, "swaps")
	f.Machine.Cards = []host.Card{{Name: "eth0", Megabits: 1000, ReceiveQueues: rapid.IntRange(0, 2).Draw(t, "queues")}}
	for _, file := range f.files() {
		if rapid.Bool().Draw(t, "there is "+file) {
			f.Values[file] = rapid.OneOf(rapid.Custom(func(t *rapid.T) string { return fmt.Sprint(rapid.Uint64().Draw(t, "number")) }),
				rapid.SampledFrom([]string{"0", "1", "10", "always", "madvise", "none", "bfq", "mq-deadline", "", "?"})).Draw(t, "value")
		}
	}
	return f
}

// Whatever a machine says: only settings that it has are changed, an applied plan leaves nothing to
// do, and a card is never without a scheduler.
func TestPlanOfAnyMachine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := facts(t)
		for _, l := range f.Plan().Changes() {
			has, ok := f.Values[l.File]
			if !ok || has != l.Has || l.Why == "" {
				t.Fatalf("%+v, and the kernel has %q %v", l, has, ok)
			}
			isCard := f.Machine.Disks[0].Kind == host.SD || f.Machine.Disks[0].Kind == host.EMMC
			if strings.HasSuffix(l.File, "/scheduler") && (!slices.Contains(f.Machine.Disks[0].Schedulers, l.Wants) || isCard && (l.Wants == "none" || l.Wants == "noop")) {
				t.Fatalf("%+v for a %s with %v", l, f.Machine.Disks[0].Kind, f.Machine.Disks[0].Schedulers)
			}
			f.Values[l.File] = l.Wants
		}
		if again := f.Plan().Changes(); len(again) > 0 {
			t.Fatalf("once it is applied, the plan still wants %+v", again)
		}
	})
}

package clustertime

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"testing"
	"time"

	"cairn/engine/control/clustertime/agreement"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

func writeLine(t *testing.T, fs vfs.FS, name, line string) {
	t.Helper()
	if err := vfs.WriteFile(fs, name, fmt.Appendf(nil, "%s\n%08x\n", line, crc32.ChecksumIEEE([]byte(line)))); err != nil {
		t.Fatal(err)
	}
}

func TestShortRunsCountUntilTheirLastWrite(t *testing.T) {
	for _, dated := range []bool{true, false} {
		r := newRig(t, 1)
		m := r.machines[1]
		boot := func() {
			if !dated {
				m.ahead = time.Unix(10, 0).Sub(m.Virtual.Now().Wall)
			}
			r.start(1)
		}
		boot()
		written := r.stamp(1)
		for range 6 {
			for range 60 {
				writeLine(t, m.fs, "/data/records", "")
				r.RunFor(2 * time.Second)
			}
			r.kill(1)
			r.RunFor(day)
			boot()
		}
		r.wantAge(1, written, 11*time.Minute+45*time.Second)
	}
}

func TestAClockThatKeepsSteppingWritesLittle(t *testing.T) {
	r := newRig(t, 1)
	m := r.machines[1]
	r.start(1)
	for range 1800 {
		m.ahead = day - m.ahead
		r.RunFor(2 * time.Second)
	}
	if saves := vfs.Writes(m.fs) / 3; saves < 60 || saves > 62+saveBurst {
		t.Errorf("%d saves in an hour", saves)
	}
}

// Release 5dc0186c held its time back after a month without power, or ran on its image's build date.
func TestUpgradeOfATimeThatLags(t *testing.T) {
	for _, c := range []struct {
		nodes        uint64
		doubted, ntp bool
	}{{1, true, false}, {1, true, true}, {1, false, true}, {1, false, false}, {3, false, false}, {3, true, false}, {3, false, true}} {
		r := newRig(t, c.nodes)
		saved, doubt := r.Clock().Now().Wall.Add(-30*day).UnixMilli(), int64(0)
		if c.doubted {
			doubt = saved - 1000
		}
		for _, m := range r.machines {
			m.synchronised = c.ntp
			writeLine(t, m.fs, "/data/"+FileName, fmt.Sprintf(`{"time":%d,"dated":true,"doubt_since":%d}`, saved, doubt))
		}
		r.start(r.members...)
		r.wantAge(1, saved, 0)
		r.confirm(1, 0)
		r.want(1, 0)
		r.wantAge(1, saved, 0)
	}
}

func TestADamagedFileAgesNothing(t *testing.T) {
	r := newRig(t, 1)
	r.machines[1].synchronised = true
	writeLine(t, r.machines[1].fs, "/data/"+FileName, "{")
	r.start(1)
	r.want(1, 0)
	r.wantAge(1, r.stamp(1)-(30*day).Milliseconds(), 0)
}

func TestAMissingOrOutdatedFileAgesNothing(t *testing.T) {
	const name = "/data/" + FileName
	for _, missing := range []bool{true, false} {
		r := newRig(t, 1)
		m := r.machines[1]
		m.synchronised = true
		r.start(1)
		written := r.stamp(1)
		older, err := vfs.ReadFile(m.fs, name, fileBytesMax)
		m.ahead = 30 * day
		r.RunFor(5 * time.Second)
		r.stop(1)
		if err = errors.Join(err, m.fs.Remove(name)); err == nil && !missing {
			err = vfs.WriteFile(m.fs, name, older)
		}
		if err != nil {
			t.Fatal(err)
		}
		r.start(1)
		r.wantAge(1, written, 0)
	}
}

func TestATrustedClockWithADeadBatteryIsIgnored(t *testing.T) {
	r := newRig(t, 1)
	m := r.machines[1]
	m.synchronised = true
	r.start(1)
	r.stop(1)
	m.ahead = -57 * 365 * day
	r.start(1)
	r.want(1, 0, "note time-guessed cluster")
}

func TestANewNodeDoesNotStartIn2090(t *testing.T) {
	r := newRig(t, 1)
	r.machines[1].ahead = 63 * 365 * day
	behind := built.Sub(r.Clock().Now().Wall)
	r.start(1)
	r.want(1, behind, "note time-guessed cluster")
}

func TestSavedByOlderRelease(t *testing.T) {
	for line, want := range map[string]bool{`{"time":1,"dated":true}`: true, `{"time":1,"history":{"version":1,"trust":4}}`: false} {
		fs := vfs.NewMem()
		writeLine(t, fs, "/"+FileName, line)
		if got := SavedByOlderRelease(fs, "/"); got != want {
			t.Errorf("%s: %t", line, got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(`{"time":1,"dated":true,"steps":[{"from":0,"end":1,"by":1}]}`)
	f.Add(`{"time":1,"history":{"version":1,"trust":4,"steps":[{"end":1,"by":-1,"before":4}]}}`)
	f.Add(`{"server":2,"clock":"9999-01-01T00:00:00Z","clock_kept":true,"cluster_time":"0002-01-01T00:00:00Z","time_history":{"version":3}}`)
	f.Fuzz(func(t *testing.T, line string) {
		file := newFile(Config{Data: "/", Built: built}, Deps{FS: vfs.NewMem(), Log: slog.New(slog.DiscardHandler), Plausible: plausible})
		writeLine(t, file.fs, "/"+FileName, line)
		state := agreement.New(file.load(clock.Now{Wall: built}), agreement.Start{Mono: 1})
		round := agreement.Round{Mono: 2, Members: []uint64{1, 2}, Own: agreement.Reading{Node: 1}, Complete: true}
		if reading, ok := (&Keeper{deps: Deps{Plausible: plausible}}).decodeResponse(2, []byte(line), time.Second); ok {
			round.Peers = append(round.Peers, reading)
		}
		state.Observe(round)
		if v := state.View(round.Own); (clock.Now{Wall: time.UnixMilli(v.Origin), Basis: &v.Basis}).Grace(time.Hour) < 0 {
			t.Fatalf("negative grace: %+v", v)
		}
	})
}

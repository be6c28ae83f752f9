package files

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/format/charset"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

func readings(from, to int) (list []string) {
	for i := from; i < to; i++ {
		list = append(list, fmt.Sprintf("INFO pump reading %05d taken", i))
	}
	return list
}

func text(from, to int) string { return strings.Join(readings(from, to), "\n") + "\n" }

// following returns a rig that has stored the first n readings of app.log.
func following(t *testing.T, paths string, n int) *rig {
	r := newRig(t, map[string]string{"paths": paths})
	r.append("app.log", text(0, n))
	r.want(readings(0, n)...)
	return r
}

func TestAShorterFileContinuesAtItsFirstNewEntry(t *testing.T) {
	for _, kept := range []int{40, 9000, 19_999} {
		r := following(t, "app.log", 20_000)
		r.stop()
		r.truncate("app.log", len(text(0, kept)))
		r.append("app.log", text(20_000, 20_010))
		r.want(readings(0, 20_010)...)
		r.wantIncidents(codeTruncated)
	}
}

func TestAShorterFileComesBeforeItsCopy(t *testing.T) {
	for _, copied := range []int{900, 1000} {
		r := following(t, "app.log", 1000)
		r.stop()
		r.append("app.log.1", text(0, copied))
		r.truncate("app.log", len(text(0, 900)))
		r.append("app.log", text(1000, 1010))
		r.want(readings(0, 1010)...)
	}
}

func TestWithoutTheTopicRepeatsAreFewAndCounted(t *testing.T) {
	r := following(t, "app.log", 100)
	for i := 100; i < 5000; i += 50 {
		r.append("app.log", text(i, i+50))
		r.poll(time.Second)
	}
	r.stop()
	r.stored, r.topicError = nil, errors.New("the partition is offline")
	r.truncate("app.log", len(text(0, 4790)))
	r.append("app.log", "new\n")
	if r.want(); r.follower.problems.findings()[0].Code != codeUnreadable {
		t.Errorf("while the topic is offline: %v", r.follower.problems)
	}
	r.settle()
	repeats := len(r.stored) - 1
	r.want(append(readings(4790-repeats, 4790), "new")...)
	if counted := tasktest.Incidents(r.env)[codeReadAgain].Records; repeats > 400 || counted < int64(repeats) {
		t.Errorf("%d entries were repeated, and %d counted", repeats, counted)
	}
}

func TestAFileThatLosesItsStartIsNotReadAgain(t *testing.T) {
	for _, inPlace := range []bool{false, true} {
		r := following(t, "app.log", 100)
		if inPlace {
			r.truncate("app.log", 0)
		} else {
			r.must(os.Remove(r.path("app.log")))
		}
		r.append("app.log", text(80, 110))
		r.want(readings(0, 110)...)
		r.wantIncidents()
	}
}

func TestCopiesAreNotReadAgain(t *testing.T) {
	for _, name := range []string{"app.1.log", "app-1.log", "app.log.old", "app.log.bak", "app.log.1.gz", "app-copy.log", "saved.log"} {
		for _, truncated := range []bool{true, false} {
			if name == "saved.log" && !truncated {
				continue // it counts as another log
			}
			t.Run(fmt.Sprint(name, truncated), func(t *testing.T) {
				r, data := following(t, "*.log", 100), text(0, 110)
				if isCompressed(name) {
					data = gzipped(data)
				}
				for _, part := range []string{"", data[:12], data[12 : len(data)/2]} {
					r.append(name, part)
					r.poll(time.Second)
				}
				r.append("app.log", text(100, 110))
				if r.append(name, data[len(data)/2:]); truncated {
					r.truncate("app.log", 0)
				} else {
					r.want(readings(0, 110)...)
					r.must(os.Remove(r.path("app.log")))
				}
				r.settle()
				r.stop()
				r.append("app.log", text(110, 120))
				r.want(readings(0, 120)...)
				r.wantIncidents()
			})
		}
	}
}

func TestALogThatBeginsLikeAnotherIsReadWhole(t *testing.T) {
	for _, name := range []string{"app.1.log", "app-2.log", "other.log"} {
		r := following(t, "*.log", 100)
		r.append(name, text(0, 90))
		r.settle()
		r.append(name, "own\n")
		r.want(slices.Concat(readings(0, 100), readings(0, 90), []string{"own"})...)
	}
}

func TestTimesDoNotDecideWhatIsNew(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "app.log"})
	r.append("app.log.8", text(100, 4000))
	r.append("app-2.log", "another program\n")
	r.append("app.log", "a\n")
	r.want("a")
	r.stop()
	r.touch("app.log.8")
	r.compress("app.log.8", func() {})
	r.append("app-2.log", "goes on\n")
	r.rename("app.log", "app.log.3")
	for _, file := range [][2]string{{"app.log.2", "b\n"}, {"app.log.1", "c\n"}, {"app.log", "d\n"}} {
		r.stamp = r.stamp.Add(-time.Hour)
		r.append(file[0], file[1])
	}
	r.want("a", "b", "c", "d")
}

func TestAnotherLogWithANumberIsNotARotatedFile(t *testing.T) {
	r := following(t, "app.log", 2)
	for range 2 {
		r.append("app.1.log", "another program\n")
		r.poll(time.Second)
	}
	r.rename("app.log", "app.log.1")
	r.append("app.log", text(2, 4))
	r.want(readings(0, 4)...)
}

func TestAReadErrorKeepsThePosition(t *testing.T) {
	r := following(t, "app.log", 2)
	for range 2 * missesMax {
		for _, f := range r.follower.files {
			f.close()
			f.content = &content{file: r.openForWriting("app.log")} // each read fails
		}
		if r.poll(time.Second); len(r.follower.problems) != 1 {
			t.Fatalf("the findings are %v", r.follower.problems)
		}
	}
	r.append("app.log", text(2, 4))
	r.want(readings(0, 4)...)
	r.wantIncidents()
}

func TestALinkMayDangleDuringARotation(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "*.log"})
	r.must(errors.Join(os.Mkdir(r.path("pod"), 0o700), os.Symlink("pod/0.log", r.path("web.log"))))
	r.append("pod/0.log", "")
	r.want()
	r.stop()
	r.append("pod/0.log", "a\n")
	r.rename("pod/0.log", "pod/0.log.20260314-080001")
	r.want("a")
	r.append("pod/0.log", "b\n")
	r.want("a", "b")
}

func TestOnlyTheRemovalOfACurrentFileIsAGap(t *testing.T) {
	r := following(t, "app.log*", 2)
	r.rename("app.log", "app.log.1")
	r.append("app.log", text(2, 4))
	r.settle()
	r.stop()
	r.must(os.Remove(r.path("app.log.1")))
	r.settle()
	r.wantIncidents()
	r.stop()
	r.must(os.Remove(r.path("app.log")))
	r.append("app.log", text(4, 6))
	r.want(readings(0, 6)...)
	r.wantIncidents(codeLost)
}

func TestFingerprintsOfDeletedFilesAreForgotten(t *testing.T) {
	r := following(t, "app.log", 1)
	for i := 1; i < 4*absentMax; i++ {
		r.rename("app.log", "app.log.1")
		r.append("app.log", text(i, i+1))
		r.want(readings(0, i+1)...)
	}
	if n := r.follower.fingerprints(); n > absentMax+1 {
		t.Errorf("the state has %d fingerprints for one rotated file", n)
	}
}

func TestAGrowingGzipFileIsFollowed(t *testing.T) {
	r, all := newRig(t, map[string]string{"paths": "*.gz"}), text(0, 300)
	data := gzipped(all[:3010]) + gzipped(all[3010:6000]) + hole + gzipped(all[6000:])
	for i, part := range slices.Collect(slices.Chunk([]byte(data), 97)) {
		r.append("app.log.gz", string(part))
		if r.poll(time.Second); i%7 == 0 {
			r.stop()
		}
	}
	r.want(readings(0, 300)...)
	r.stop()
	r.append("app.log.gz", gzipped(text(300, 310)))
	r.want(readings(0, 310)...)
	r.wantIncidents()
	r.wantIdle()
	r.stop()
	r.truncate("app.log.gz", len(data))
	r.append("app.log.gz", gzipped(text(310, 330)))
	r.want(readings(0, 330)...)
	r.append("app.log.gz", "this is not a member")
	if r.settle(); len(r.follower.problems) != 1 {
		t.Errorf("the findings for a damaged file are %v", r.follower.problems)
	}
}

func TestAWriterMayOverwriteItsPadding(t *testing.T) {
	r := following(t, "app.log", 2)
	r.truncate("app.log", 3*readBytes)
	w, at := r.openForWriting("app.log"), len(text(0, 2))
	defer w.Close()
	for part := range slices.Chunk([]byte(text(2, 6)), 25) {
		r.poll(time.Second)
		_, err := w.WriteAt(part, int64(at))
		r.must(errors.Join(err, os.Chtimes(r.path("app.log"), r.stamp, r.stamp)))
		at += len(part)
	}
	r.want(readings(0, 6)...)
	r.append("app.log", text(6, 7))
	r.want(readings(0, 7)...)
	r.wantIncidents()
}

func TestALineThatIsStoredUnfinishedHasParts(t *testing.T) {
	r, block := newRig(t, map[string]string{"paths": "app.log"}), strings.Repeat("x", blockBytes)
	r.append("app.log", block)
	w := r.openForWriting("app.log")
	defer w.Close()
	r.want()
	if backlog := r.follower.report(r.env.Meters).Details.(details).BacklogBytes; backlog > 0 {
		t.Errorf("%d bytes count as a backlog", backlog)
	}
	r.poll(blockWait)
	r.append("app.log", "working")
	r.want(block, "working")
	r.stop()
	r.append("app.log", " done\nnext\n")
	r.want(block, "working", " done", "next")
	for i, want := range []string{"[{part 1}]", "[{part 2}]", "[{part 3}]", "[]"} {
		if got := fmt.Sprintf("%s", r.stored[i].Headers[2:]); got != want {
			t.Errorf("record %d has %s, want %s", i, got, want)
		}
	}
}

func TestEncodings(t *testing.T) {
	for _, c := range [][3]string{
		{"Windows-1252", "21 \xb0C \x80\r\nok\r\n", "21 °C €"}, {"cp1252", "\ufeff21 °C\nok\n", "21 °C"}, {"latin-1", "hei\xdf\rok\r", "heiß"},
		{"ISO-8859-2", "\xb3\xf3d\xbc\nok\n", "łódź"}, {"latin9", "\xa4\nok\n", "€"}, {"cp850", "\x81\nok\n", "ü"}, {"shift_jis", "\x89\xb7\x93x\nok\n", "温度"},
		{"utf-16le", ")n\xa6^\n\x00o\x00k\x00\n\x00", "温度"}, {"utf-16", "\xfe\xff\x01\x00\x00\r\x00o\x00k\x00\r", "Ā"}, {"utf-8", "a\x00b\x00\xff\nok\n", "a\x00b\x00\xff"},
		{"auto", "\xb0\nok\n", "\xb0"}, {"auto", "a\x00b\x00\nok\n", "a\x00b\x00"},
	} {
		r := newRig(t, map[string]string{"paths": "app.log", "encoding": c[0]})
		for _, b := range []byte(c[1]) {
			r.append("app.log", string([]byte{b}))
			r.poll(time.Second)
			r.stop()
		}
		r.want(c[2], "ok")
	}
}

func TestATruncatedLogKeepsItsUTF16(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "app.log"})
	r.append("app.log", "\xfe\xff\x00a\x00b\x00c\x00\n")
	r.want("abc")
	r.truncate("app.log", 0)
	r.poll(time.Second)
	r.stop()
	r.append("app.log", "\x00\xe9\x00\n")
	r.want("abc", "é")
	r.truncate("app.log", 0)
	r.poll(time.Second)
	r.append("app.log", "in UTF-8\n")
	r.want("abc", "é", "in UTF-8")
}

func TestUTF16ThatIsNotDecodedIsReported(t *testing.T) {
	for _, c := range []struct {
		encoding, text string
		misread        bool
	}{
		{"auto", "n\x00a\x00m\x00e\x00\n\x00", true},
		{"auto", "a stray\x00 byte\n", false},
		{"binary", "n\x00a\x00m\x00e\x00\n\x00", false},
		{"utf-16", "\x00n\x00a\x00\n\x00m\x00\n", true},
		{"utf-16be", "\x00n\x00a\x00\n\x00m\x00\n", false},
	} {
		named, _ := charset.Lookup(c.encoding)
		d := newDecoder(formatOf([]byte(c.text), named), named)
		if got := d.misreads(d.text([]byte(c.text)), named); got != c.misread {
			t.Errorf("%q as %s: misread is %t", c.text, c.encoding, got)
		}
	}
}

// Release b0ad1b00 recognized UTF-16 without a byte order mark, and stored that with the position.
func TestAStoredEncodingOutlivesTheSetting(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "app.log", "encoding": "utf-16le"})
	r.append("app.log", "a\x00\n\x00")
	r.want("a")
	r.stop()
	r.env.Config = tasktest.NewEnv(t, Type(), map[string]string{"topic": "logs", "paths": r.path("app.log")}).Config
	r.append("app.log", "\xe9\x00\n\x00")
	r.want("a", "é")
}

// The state is that of release 3a362fa after 50 readings, with a rotated file that is older than it.
func TestTheStateOfAnOlderReleaseContinues(t *testing.T) {
	for _, cut := range []bool{false, true} {
		r := following(t, "app.log", 50)
		r.stop()
		r.env.State = &tasktest.State{}
		for key, value := range map[string]string{
			"next":   "3",
			"log/1":  `{"id":1,"origin":"DIR/app.log","seen":1000000100000000000}`,
			"file/2": `{"id":2,"origin":"DIR/app.log","name":"DIR/app.log","path":"DIR/app.log","device":65024,"inode":10322732,"offset":1500,"head_bytes":30,"head":10137084633863878756,"tail":7357004426926306996}`,
		} {
			r.must(r.env.State.Commit(t.Context(), task.Change{Put: map[string][]byte{key: []byte(strings.ReplaceAll(value, "DIR", r.dir))}}))
		}
		r.append("app.log.3", "older than the connector\n")
		if r.stamp = r.stamp.Add(time.Hour); cut {
			r.truncate("app.log", len(text(0, 45)))
		}
		r.append("app.log", text(50, 60))
		r.rename("app.log", "app.log.2")
		r.append("app.log.1", text(60, 70))
		r.append("app.log", text(70, 80))
		r.want(readings(0, 80)...)
	}
}

func TestEntriesWithInvalidBytesAreCounted(t *testing.T) {
	r := newRig(t, map[string]string{"paths": "app.log", "encoding": "shift_jis"})
	r.append("app.log", "a\xff\xff\n\x89\xb7\nb\xff\n")
	r.want("a\ufffd\ufffd", "温", "b\ufffd")
	r.wantIdle()
	if got := tasktest.Incidents(r.env)[codeUndecodable]; got.Records != 2 || got.Effect != task.Altered {
		t.Errorf("the incident is %+v", got)
	}
}

func TestAnIdleFileIsReplacedWithTheSameSizeAndTime(t *testing.T) {
	r := following(t, "app.log", 2)
	r.must(errors.Join(os.WriteFile(r.path("app.log"), []byte(text(2, 4)), 0o600), os.Chtimes(r.path("app.log"), r.stamp, r.stamp)))
	r.want(readings(0, 4)...)
}

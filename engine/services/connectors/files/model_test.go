package files

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/services/connect/task/tasktest"
)

// machine is a model of one log with its writer, its rotation, its clock and its power supply. The
// connector polls, stops or idles between any two of their steps.
type machine struct {
	*rig
	random *rapid.T
	// The fixed properties.
	directory, naming, compression, banner string
	copying, buffered                      bool

	expected   []string
	buffer     string // of the writer
	fresh      bool   // the writer has not written its banner yet
	lines      int
	generation int
	cuts       int
	stepped    bool
}

func choose[T any](m *machine, label string, options ...T) T {
	return rapid.SampledFrom(options).Draw(m.random, label)
}

func (m *machine) current() string { return m.directory + "app.log" }

// rotatedName returns the name of the file that was rotated age rotations ago, from 1.
func (m *machine) rotatedName(age int) string {
	if strings.Contains(m.naming, "2026") {
		age = 10 + m.generation - age
	}
	return m.directory + fmt.Sprintf(m.naming, age)
}

func (m *machine) pause() {
	switch choose(m, "pause", "", "poll", "poll", "stop", "clock") {
	case "poll":
		m.poll(time.Second)
	case "stop":
		m.stop()
	case "clock":
		m.stepped = true
		m.stamp = m.stamp.Add(choose(m, "step", -time.Hour, 24*time.Hour, -48*time.Hour))
	}
}

// write logs some lines. A buffered writer passes on whole blocks only, unless it flushes.
func (m *machine) write(name string, lines int, flush bool) {
	padding := strings.Repeat(".", choose(m, "length", 0, 90, 700))
	for range lines {
		if m.fresh && m.banner != "" {
			m.expected, m.buffer, flush = append(m.expected, m.banner), m.buffer+m.banner+"\n", true
		}
		line := fmt.Sprint("line ", m.lines, padding, ";")
		m.expected, m.buffer, m.lines, m.fresh = append(m.expected, line), m.buffer+line+"\n", m.lines+1, false
	}
	n := len(m.buffer)
	if m.buffered && !flush {
		n -= n % 1024
	}
	m.append(name, m.buffer[:n])
	m.buffer = m.buffer[n:]
}

// work writes with the file open, while the connector sees it idle for minutes.
func (m *machine) work() {
	defer m.openForWriting(m.current()).Close()
	m.write(m.current(), 1, true)
	m.settle()
	for range choose(m, "writes", 1, 3) {
		m.write(m.current(), choose(m, "lines", 1, 5, 20), false)
		m.settle()
		m.pause()
	}
	m.write(m.current(), 0, true)
}

func (m *machine) rotate() {
	if m.compression == "delayed" && m.generation > 0 {
		m.compress(m.rotatedName(1), m.pause)
	}
	for age := m.generation; age > 0 && !strings.Contains(m.naming, "2026"); age-- {
		for _, suffix := range []string{"", ".gz"} {
			os.Rename(m.path(m.rotatedName(age)+suffix), m.path(m.rotatedName(age+1)+suffix))
		}
	}
	m.generation++
	rotated := m.rotatedName(1)
	if m.pause(); m.copying {
		data := string(m.read(m.current()))
		for _, part := range []string{"", data[:len(data)/2], data[len(data)/2:]} {
			m.append(rotated, part)
			m.pause()
		}
		m.truncate(m.current(), 0)
	} else {
		m.rename(m.current(), rotated)
		m.pause()
		m.append(m.current(), "")
		m.pause()
		m.write(rotated, choose(m, "late lines", 0, 2), true) // the writer has not reopened its log yet
	}
	if m.pause(); m.compression == "at once" {
		m.compress(rotated, m.pause)
	}
	m.fresh = true
}

// cutPower loses the end of what the connector has read. The file's size may survive its data.
func (m *machine) cutPower() {
	m.write(m.current(), bannerEntries, true)
	m.settle()
	durable := len(m.read(m.current()))
	for range choose(m, "writes", 1, 3, 2*trailMax) {
		m.write(m.current(), choose(m, "lines", 1, 7), true)
		m.poll(time.Second)
	}
	m.stop()
	data := string(m.read(m.current()))
	kept := rapid.IntRange(durable, len(data)-len(hole)).Draw(m.random, "kept")
	switch m.cuts++; choose(m, "damage", "lines", "hole", "torn line") {
	case "lines":
		m.truncate(m.current(), strings.LastIndexByte(data[:kept], '\n')+1)
	case "hole":
		m.truncate(m.current(), kept)
		m.truncate(m.current(), len(data))
	case "torn line": // if the writer is first, nothing marks where its next line begins
		m.truncate(m.current(), kept)
		m.settle()
	}
}

func TestEveryLineOnceThroughRotationsClockStepsAndPowerCuts(t *testing.T) {
	rapid.Check(t, func(random *rapid.T) {
		m := &machine{random: random, fresh: true}
		m.rig = newRig(t, map[string]string{"paths": choose(m, "paths", "app.log", "*.log", "app*")})
		defer os.RemoveAll(m.dir)
		defer m.stop()
		m.t = random
		m.naming, m.compression = choose(m, "naming", "app.log.%d", "app.%d.log", "app.log-202603%d"), choose(m, "compression", "none", "at once", "delayed")
		m.copying, m.buffered = choose(m, "copytruncate", false, true), choose(m, "buffered", false, true)
		m.banner = strings.Repeat("#", choose(m, "banner", 0, 20, 2*markBytes))
		if m.directory = choose(m, "link target", "", "", "pod/"); m.directory != "" {
			m.must(os.Mkdir(m.path(m.directory), 0o700))
			m.must(os.Symlink(m.current(), m.path("app.log")))
		}
		m.append(m.current(), "")
		m.poll(time.Second)
		write := func() { m.write(m.current(), choose(m, "lines", 1, 2, 50), true) }
		steps := map[string]func(){"write": write, "work": m.work, "idle": m.settle, "rotate": m.rotate, "power cut": m.cutPower}
		for range rapid.IntRange(1, 12).Draw(random, "steps") {
			steps[choose(m, "step", "write", "rotate", "write", "rotate", "work", "idle", "power cut")]()
			m.pause()
		}
		write()
		m.verify()
	})
}

func (m *machine) verify() {
	m.settle()
	// If only the clock tells in which direction the numbers of unseen files run, their order may be wrong.
	got := values(m.stored)
	if m.stepped {
		slices.Sort(got)
		slices.Sort(m.expected)
	}
	if !slices.Equal(got, m.expected) {
		i := 0
		for i < min(len(got), len(m.expected)) && got[i] == m.expected[i] {
			i++
		}
		m.t.Fatalf("from record %d on, stored %.9q\n  want %.9q", i, got[i:], m.expected[i:])
	}
	incidents := maps.Clone(tasktest.Incidents(m.env))
	if m.cuts > 0 {
		delete(incidents, codeTruncated)
	}
	if findings := m.follower.problems.findings(); len(incidents)+len(findings) > 0 {
		m.t.Fatalf("incidents %v, findings %v", incidents, findings)
	}
	m.wantIdle()
}

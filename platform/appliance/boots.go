package appliance

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/bootlog"
	"cairn/platform/host"
)

const (
	pstoreDir = "/sys/fs/pstore"
	// pstoreOptions limits a dump to about a stack trace, because UEFI variables are scarce and slow.
	pstoreOptions = "kmsg_bytes=3072"
	// logInterval is how often the machine looks for new lines in its log. It is less than
	// watchdogTime, so that the reason for a reset is saved.
	logInterval = 5 * time.Second
)

// boots is nil until recordBoot has run. It is a variable of the package because every path to
// shutDown must end the record.
var boots atomic.Pointer[bootlog.Record]

func openBoots() *bootlog.Record {
	return bootlog.Open(filepath.Join(dataDir, "boots"), host.This.BootID())
}

// recordBoot reports a previous boot that ended without a shutdown, and starts to record this one.
func (m *machine) recordBoot() {
	_ = mountAll([]mount{{"pstore", pstoreDir, "pstore", restrictedFlags, pstoreOptions}}) // not every kernel has it
	dump, files := bootlog.ReadPstore(os.DirFS(pstoreDir))
	record, booted := openBoots(), time.Now().Add(-uptime())
	unclean, err := record.Begin(booted, bootlog.Evidence{Kernel: dump, Crash: m.crash, Watchdog: resetByWatchdog()})
	if err == nil {
		for _, name := range files { // the firmware has little space for variables
			err = errors.Join(err, os.Remove(filepath.Join(pstoreDir, name)))
		}
	}
	if err != nil {
		m.log.Warn("cannot record this boot", "error", err)
	}
	boots.Store(record)
	if h := record.History(); unclean {
		problem, cause := h.Problems(booted)[0], h.Unclean[len(h.Unclean)-1].Cause
		m.log.Warn(problem.Text)
		reported := m.crash != ""
		m.crash += previousLog()
		// After a mere power cut, the next one may be near, and FAT has no journal.
		if cause != "" && !reported {
			m.reportOnce("the machine rebooted: " + cause)
		}
	}
	go m.keepLog(record)
}

// endBoot records that the machine stops using its data partition on purpose.
func endBoot(log *slog.Logger) {
	record := boots.Load()
	if record == nil {
		record = openBoots()
	}
	if err := record.End(); err != nil {
		log.Warn("cannot record the shutdown: the next boot will count as unclean", "error", err)
	}
}

// keepLog saves the end of the log when it changes, and keeps the findings about boots up to date.
func (m *machine) keepLog(record *bootlog.Record) {
	messages, err := openMessages()
	if err != nil {
		m.log.Warn("cannot keep the log for the next boot", "error", err)
		return
	}
	var pacer bootlog.Pacer
	var tail []byte
	var shown []host.Problem
	for unsaved := false; ; time.Sleep(logInterval) {
		// Errors are not logged, which would be a reason to write again. watchData reports a failed disk.
		_ = record.Redate(time.Now().Round(0).Add(-uptime()))
		if problems := record.History().Problems(time.Now()); !slices.Equal(problems, shown) {
			publish(m.log, "boots", problems)
			shown = problems
		}
		lines, _ := messages.read()
		if len(lines) > 0 {
			tail, unsaved = append(tail, lines...), true
			tail = bytes.Clone(tail[max(len(tail)-2*bootlog.TailBytes, 0):])
		}
		if unsaved && (pacer.Allow(uptime()) || m.starving()) {
			unsaved = record.Save(tail) != nil
		}
	}
}

// previousLog returns the end of the log before a recent unclean boot, between two headings, or "".
func previousLog() string {
	record := boots.Load()
	if record == nil || !record.History().Recent(time.Now()) {
		return ""
	}
	return "--- the end of the log before the last unclean boot ---\n" + record.History().Log + "\n--- this boot ---\n"
}

// machineLog returns the log for an admin.
func machineLog() ([]byte, error) {
	text, err := kernelLog()
	return append([]byte(previousLog()), text...), err
}

// resetByWatchdog reports whether a watchdog says that it caused this boot. Many drivers cannot tell.
func resetByWatchdog() bool {
	files, _ := filepath.Glob("/sys/class/watchdog/*/bootstatus") // the pattern is valid
	return slices.ContainsFunc(files, func(name string) bool {
		text, _ := os.ReadFile(name)
		flags, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		return flags&unix.WDIOF_CARDRESET != 0
	})
}

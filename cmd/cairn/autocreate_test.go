package main

import (
	"sync/atomic"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/platform/vfs"
)

// stallingFS delays every sync until a deadline, like an SD card during garbage collection.
type stallingFS struct {
	vfs.FS
	until atomic.Pointer[time.Time]
}

type stallingFile struct {
	vfs.File
	fs *stallingFS
}

func (fs *stallingFS) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := fs.FS.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return stallingFile{f, fs}, nil
}

func (f stallingFile) Sync() error {
	if until := f.fs.until.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
	return f.File.Sync()
}

func TestProduceWaitsForASlowTopicCreation(t *testing.T) {
	t.Parallel()
	fs := &stallingFS{FS: vfs.OS()}
	s := serveOn(t, fs)
	fs.until.Store(new(time.Now().Add(3 * time.Second)))
	s.report([]step{{line: "produce new a b", errs: "2 records acknowledged"}})
	s.exactly(t, "consume new --from start --max 2", "a\nb\n")
}

func TestProduceWithoutRecordsCreatesNoTopic(t *testing.T) {
	t.Parallel()
	serveNode(t).report([]step{
		{line: "produce new", errs: "0 records acknowledged"},
		{line: "topic create new", out: []string{"Created topic new"}},
	})
}

func TestProduceSaysThatAutomaticCreationIsOff(t *testing.T) {
	t.Parallel()
	serveNode(t, map[string]string{"auto.create.topics.enable": "false"}).report([]step{
		{line: "produce new a", code: cli.ExitFailed, errs: "auto.create.topics.enable is false"},
		{line: "topic create new"},
		{line: "produce new a", errs: "1 record acknowledged"},
	})
}

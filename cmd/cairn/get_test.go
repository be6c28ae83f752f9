package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/platform/vfs"
)

func TestGet(t *testing.T) {
	s := serveNode(t)
	s.report([]step{
		{line: "topic create accounts --config cairn.append=conditional"},
		{line: "produce accounts --key alice --header cairn-id=1 --header cairn-after=", in: "opened\n"},
		{line: "produce accounts --key alice --header cairn-id=2 --header cairn-after=1", in: "paid\n"},
		{line: "produce accounts --key alice --header cairn-id=3 --header cairn-after=1", in: "stale\n", code: 1, errs: "cairn-after"},
		{line: "topic create plain"},
	})
	for args, want := range map[string]struct {
		code int
		text string
	}{
		"accounts alice":                           {0, "paid\n"},
		"accounts YWxpY2U= --base64":               {0, "paid\n"},
		"accounts alice --history":                 {0, "opened\npaid\n"},
		"accounts alice --history -f %o%h{%k=%v}":  {0, "0cairn-id=1cairn-after=1cairn-id=2cairn-after=1"},
		"accounts alice --at 1h":                   {1, `no record with the key "alice" at or before that time`},
		"accounts bob --history":                   {1, `no record with the key "bob"`},
		"accounts alice --at noon":                 {2, "--at"},
		".. alice":                                 {2, `".." is not a valid name`},
		"accounts " + strings.Repeat("k", 100_000): {1, "the key or name is too long"},
		"plain alice":                              {1, "set cairn.key.index=true"},
	} {
		r := cairn("", strings.Fields("get --http "+s.at["http"].String()+" "+args)...)
		if r.code != want.code || want.code == 0 && r.out != want.text || want.code != 0 && !strings.Contains(r.errs, want.text) {
			t.Errorf("%.80s: %+v", args, r)
		}
	}
}

// A restored topic is conditional again and has an index, and the scrub repairs that index.
func TestConditionalTopicsAreRestoredAndScrubbed(t *testing.T) {
	if testing.Short() {
		t.Skip("writes enough records for an index file")
	}
	t.Chdir(t.TempDir())
	source, target := serveNode(t), serveNode(t)
	source.report([]step{
		{line: "topic create t"},
		{line: "produce t --key old", in: strings.Repeat("x\n", 40_000)},
		{line: "topic alter t --config cairn.append=conditional"},
		{line: "produce t --key old --header cairn-id=1 --header cairn-after=", in: "last\n"},
	})
	source.onSocket(0, "40001 records", "backup --all --to f --no-encryption")
	target.onSocket(0, "", "restore f")
	target.onSocket(0, "last", "get t old")
	target.report([]step{{line: "produce t --key old --header cairn-id=2 --header cairn-after=", in: "stale\n", code: 1, errs: "cairn-after"}})

	var file string
	for deadline := time.Now().Add(2 * time.Minute); file == ""; time.Sleep(10 * time.Millisecond) {
		// The header is written last.
		files, _ := filepath.Glob(filepath.Join(target.data, "topics/t-0/key-index-*"))
		if len(files) > 0 {
			if b, _ := os.ReadFile(files[0]); strings.HasPrefix(string(b), "cairn") {
				file = files[0]
			}
		}
		if time.Now().After(deadline) {
			t.Fatal("no index file was written")
		}
	}
	if err := vfs.FlipBit(vfs.OS(), file, 5000, 1); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(2 * time.Minute); ; {
		target.onSocket(0, "", "scrub")
		if _, err := os.Stat(file); err != nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the scrub has kept the corrupt file")
		}
	}
	target.report([]step{{line: "produce t --key old --header cairn-id=2 --header cairn-after=1", in: "next\n"}})
	target.onSocket(0, "x x last next", "get t old --history")
}

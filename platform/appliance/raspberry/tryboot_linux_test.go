package raspberry

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// The message is what Raspberry Pi's kernel sends for reboot "0 tryboot".
func TestRequest(t *testing.T) {
	for response, good := range map[uint32]bool{succeeded: true, succeeded | 1: false} {
		mailbox, message := make([]uint32, mailboxSize/4), make([]uint32, MessageSize/4)
		seen := make(chan []uint32, 1)
		go func() { // the firmware
			for atomic.LoadUint32(&mailbox[mailboxWrite]) == 0 {
			}
			var words []uint32
			for i := range 7 {
				words = append(words, atomic.LoadUint32(&message[i]))
			}
			seen <- words
			atomic.StoreUint32(&message[1], response)
		}()
		if err := request(mailbox, message, MessageAt+chips[0].memoryBase); (err == nil) != good {
			t.Errorf("answer %#x: %v", response, err)
		}
		if words := <-seen; !slices.Equal(words, []uint32{28, 0, 0x38064, 4, 0, 1, 0}) {
			t.Errorf("the message is %#x", words)
		}
		if mailbox[mailboxWrite] != 0xD0000008 {
			t.Errorf("the mailbox got %#x", mailbox[mailboxWrite])
		}
	}
}

func TestTheFirmwareIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []uint32{0, mailboxFull} {
			mailbox, message := make([]uint32, mailboxSize/4), make([]uint32, MessageSize/4)
			mailbox[mailboxStatus] = status
			if err := request(mailbox, message, MessageAt); !errors.Is(err, errNoResponse) {
				t.Errorf("status %#x: %v", status, err)
			}
		}
	})
}

func TestFindMailbox(t *testing.T) {
	for name, want := range map[string][2]int64{
		"3f00b880.mailbox": {0x3f00b880, 0xC0000000}, "fe00b880.mailbox": {0xfe00b880, 0xC0000000}, "107c013880.mailbox": {0x107c013880, 0},
	} {
		dir := t.TempDir()
		for _, device := range []string{name, "fe00b840.mailbox"} { // the second belongs to another service
			if err := os.Mkdir(filepath.Join(dir, device), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if at, base, err := findMailbox(dir); err != nil || [2]int64{at, int64(base)} != want {
			t.Errorf("%s: %#x and %#x, %v", name, at, base, err)
		}
	}
}

func TestAddress(t *testing.T) {
	dir := t.TempDir()
	for name, want := range map[string]int64{"fe00b880.mailbox": 0xfe00b880, MessageNode + "@10000000": MessageAt} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		if got, err := address(filepath.Join(dir, name[:3]+"*")); err != nil || got != want {
			t.Errorf("%s: %#x, %v", name, got, err)
		}
	}
	if _, err := address(filepath.Join(dir, "no*")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("another machine: %v", err)
	}
}

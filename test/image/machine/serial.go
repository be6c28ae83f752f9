package machine

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Serial is what comes out of a machine's serial port, and goes in. A reset of the machine begins it
// anew.
type Serial struct {
	in     io.Writer
	starts func() // called when the kernel has started

	mu    sync.Mutex // protects what follows
	lines []string
	began time.Time     // when the kernel started, by its own clock
	more  chan struct{} // closed with the next line
	over  bool
}

func newSerial(in io.Writer, starts func()) *Serial {
	return &Serial{in: in, starts: starts, more: make(chan struct{})}
}

// stamp is how the kernel begins each line: seconds since its start.
var stamp = regexp.MustCompile(`^\[ *(\d+\.\d+)\] `)

func (s *Serial) listen(out io.Reader) {
	lines := bufio.NewReader(out)
	for {
		line, err := lines.ReadString('\n')
		s.receive(strings.TrimRight(line, "\r\n"), time.Now(), err != nil)
		if err != nil {
			return
		}
	}
}

func (s *Serial) receive(line string, now time.Time, over bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := stamp.FindStringSubmatch(line); found != nil {
		seconds, _ := strconv.ParseFloat(found[1], 64) // the pattern is right
		if s.began.IsZero() {
			s.starts()
		}
		// Lines come late and never early.
		if began := now.Add(-time.Duration(seconds * float64(time.Second))); s.began.IsZero() || began.Before(s.began) {
			s.began = began
		}
	}
	s.lines, s.over = append(s.lines, line), over
	close(s.more)
	s.more = make(chan struct{})
}

// Began is when the kernel started, and zero before that.
func (s *Serial) Began() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.began
}

// Await waits for a line that has a text in it, and returns it.
func (s *Serial) Await(ctx context.Context, text string) (string, error) {
	for seen := 0; ; {
		s.mu.Lock()
		fresh, more, over := s.lines[seen:], s.more, s.over
		s.mu.Unlock()
		for _, line := range fresh {
			if strings.Contains(line, text) {
				return line, nil
			}
		}
		seen += len(fresh)
		if over {
			return "", fmt.Errorf("the machine ended and never said %q", text)
		}
		select {
		case <-more:
		case <-ctx.Done():
			return "", fmt.Errorf("the machine does not say %q: %w", text, ctx.Err())
		}
	}
}

// Lines are all that has come so far.
func (s *Serial) Lines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lines[:len(s.lines):len(s.lines)]
}

// Type sends text into the machine.
func (s *Serial) Type(text string) error {
	_, err := io.WriteString(s.in, text)
	return err
}

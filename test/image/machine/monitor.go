package machine

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// Monitor is qemu's own control of a machine (QMP): its buttons, and what happens to it.
type Monitor struct {
	responses chan message

	mu     sync.Mutex // held during a command
	conn   net.Conn
	events chan string
}

// message is an event or an answer.
type message struct {
	Event string `json:"event"`
	Error *struct {
		Text string `json:"desc"`
	} `json:"error"`
	Return json.RawMessage `json:"return"`
}

const (
	responseMax = 30 * time.Second // of a machine that is busy
	eventsMax   = 1000             // that nobody has looked at
)

// dialMonitor waits until qemu listens, or has ended.
func dialMonitor(socket string, ended <-chan struct{}) (*Monitor, error) {
	var c net.Conn
	for {
		var err error
		if c, err = net.Dial("unix", socket); err == nil {
			break
		}
		select {
		case <-ended:
			return nil, errors.New("it has ended")
		case <-time.After(10 * time.Millisecond):
		}
	}
	m := &Monitor{responses: make(chan message), conn: c, events: make(chan string, eventsMax)}
	go m.listen()
	return m, m.Do("qmp_capabilities", nil)
}

func (m *Monitor) listen() {
	defer close(m.responses)
	defer close(m.events)
	in := json.NewDecoder(m.conn)
	for {
		var reported message
		if err := in.Decode(&reported); err != nil {
			return
		}
		switch {
		case reported.Event != "":
			select {
			case m.events <- reported.Event:
			default: // nobody looks
			}
		case reported.Return != nil || reported.Error != nil:
			m.responses <- reported
		}
	}
}

// Do gives a command, such as system_powerdown, which presses the power button.
func (m *Monitor) Do(command string, arguments map[string]any) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	request := map[string]any{"execute": command}
	if arguments != nil {
		request["arguments"] = arguments
	}
	if err := json.NewEncoder(m.conn).Encode(request); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	select {
	case reported, ok := <-m.responses:
		if !ok {
			return fmt.Errorf("%s: qemu has ended", command)
		}
		if reported.Error != nil {
			return fmt.Errorf("%s: %s", command, reported.Error.Text)
		}
		return nil
	case <-time.After(responseMax):
		return fmt.Errorf("%s: qemu does not answer", command)
	}
}

// Events are what happens to the machine, such as RESET. The channel is closed when it ends.
func (m *Monitor) Events() <-chan string { return m.events }

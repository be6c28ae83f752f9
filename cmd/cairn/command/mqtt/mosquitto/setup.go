// Package mosquitto reads a Mosquitto broker for `cairn mqtt import`, and plans the import.
//
//  1. Read parses the configuration, the password file and the ACL file into a Setup.
//  2. Setup.Plan compares that with a cluster. It is pure, and must never widen a right.
//  3. Setup.Retained copies the retained messages from the running broker.
//
// The syntax and the rules are those of Mosquitto 2.0 (src/conf.c, src/security_default.c). The
// parsers also accept what editors add: byte-order marks, UTF-16, any line ending and tabs.
//
// The package starts no goroutine, and changes neither Mosquitto nor the cluster. Its remarks must
// not quote a password.
package mosquitto

import (
	"fmt"
	"path/filepath"
	"time"

	"cairn/engine/api"
)

// Position is a line of a file. The zero value means the import as a whole.
type Position struct {
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
}

// Remark says what is not taken over, and why.
type Remark struct {
	Position
	Text string `json:"text"`
	// Blocks means that nothing may be imported, because a client could gain a right.
	Blocks bool `json:"blocks,omitempty"`
}

// String returns the remark as FILE:LINE: TEXT.
func (r Remark) String() string {
	if r.File == "" {
		return r.Text
	}
	return fmt.Sprintf("%s:%d: %s", r.File, r.Line, r.Text)
}

type remarks []Remark

func (r *remarks) note(at Position, format string, args ...any) {
	*r = append(*r, Remark{at, fmt.Sprintf(format, args...), false})
}

func (r *remarks) block(at Position, format string, args ...any) {
	*r = append(*r, Remark{at, fmt.Sprintf(format, args...), true})
}

// Setup is what a broker's files say.
type Setup struct {
	remarks
	users   []user
	rules   []rule
	bridges []bridge
	// passwordFile and aclFile are the lines that name these files, or zero.
	passwordFile, aclFile Position
	anonymous             bool
	// listeners are those whose clients are moved.
	listeners []*listener
	// queueMax is max_queued_messages, and sysInterval is sys_interval.
	queueMax    int
	sysInterval time.Duration
	// dir is the directory of the main file, and host the machine's name.
	dir, host string
}

type user struct {
	Position
	name, hash string
	parameters string // auth.MosquittoHash.Parameters
}

// rule is one operation of a line of the ACL file.
type rule struct {
	Position
	api.MQTTACL
}

// Read reads a configuration, and the files that it names. If port is not 0, only the settings of
// that listener count. Mosquitto's default client ID of a bridge contains host. An error means that
// the main file is unreadable; all other problems are remarks of the plan.
func Read(name string, port int, host string) (*Setup, error) {
	content, err := readFile(name)
	if err != nil {
		return nil, err
	}
	s := &Setup{dir: filepath.Dir(name), host: host, queueMax: 1000, sysInterval: 10 * time.Second}
	c := &config{Setup: s}
	c.parse(name, content, true)
	if c.known == 0 && len(s.remarks) > 0 {
		return nil, fmt.Errorf("%s has no option of Mosquitto: name its configuration, such as /etc/mosquitto/mosquitto.conf", name)
	}
	access := c.chooseListeners(port)
	s.passwordFile, s.aclFile = access.passwordFile.Position, access.aclFile.Position
	if file, content, ok := s.readNamed(access.passwordFile); ok {
		s.parsePasswords(file, content)
	}
	if file, content, ok := s.readNamed(access.aclFile); ok {
		s.parseACLs(file, content)
	}
	for _, section := range c.sections {
		s.convertBridge(section)
	}
	return s, nil
}

package sharegroup

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/group"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/settings"
	"cairn/platform/scripttest"
)

// TestScripts drives one group with a session timeout of 45 s and at most three members.
func TestScripts(t *testing.T) {
	scripttest.Run(t, func(t *testing.T, out io.Writer) func(scripttest.Command) {
		own := &settings.ShareGroup{Session: 45 * time.Second, MembersMax: 3}
		s := &script{t: t, out: out, topics: &namedTopics{partitions: map[[16]byte]int32{}, version: 1}}
		s.env = Env{Now: group.Time{Mono: time.Second}, Topics: s.topics, Settings: func(string) *settings.ShareGroup { return own }, Spare: 1 << 20}
		s.load()
		return s.run
	})
}

// namedTopics uses a topic's name as its ID.
type namedTopics struct {
	group.Topics
	partitions map[[16]byte]int32
	version    int64
}

func idOf(name string) (id [16]byte) {
	copy(id[:], name)
	return id
}

func nameOf(id [16]byte) string { return strings.TrimRight(string(id[:]), "\x00") }

func (t *namedTopics) ID(name string) ([16]byte, bool) {
	return idOf(name), t.partitions[idOf(name)] > 0
}
func (t *namedTopics) Partitions(id [16]byte) int32 { return t.partitions[id] }
func (t *namedTopics) Version() int64               { return t.version }

func (t *namedTopics) Name(id [16]byte) string {
	if t.partitions[id] == 0 {
		return ""
	}
	return nameOf(id)
}

type script struct {
	t      *testing.T
	out    io.Writer
	groups *Groups
	env    Env
	topics *namedTopics
	log    []group.Record
}

func (s *script) run(c scripttest.Command) {
	switch c.Name {
	case "topic": // without partitions, it is deleted
		s.topics.partitions[idOf(c.Word(0))] = int32(c.Int("partitions", 0))
		s.topics.version++
	case "wait":
		s.env.Now.Mono += c.Duration(c.Word(0))
	case "failover":
		s.load()
	case "delete":
		if err := s.groups.Delete("g"); err != nil {
			fmt.Fprintln(s.out, err.Message)
		}
	default:
		s.print(c, s.groups.Step(s.env, requestOf(c)))
	}
	s.groups.Tick(s.env)
	s.log = append(s.log, s.groups.TakeRecords()...)
}

func (s *script) load() {
	s.groups = New(limits.Group{GroupsMax: 10, BytesMax: 1 << 20})
	for _, r := range s.log {
		if err := s.groups.Replay(r.Key, r.Value); err != nil {
			s.t.Fatal(err)
		}
	}
	s.groups.Loaded(s.env)
}

func requestOf(c scripttest.Command) Request {
	to := group.To("g")
	offset := func() Offset {
		name, number, _ := strings.Cut(c.Word(0), "-")
		return Offset{Partition: group.Partition{Topic: idOf(name), Number: int32(c.Number(number))}, State: share.StartAt(c.Int("start", 0))}
	}
	switch c.Name {
	case "heartbeat":
		return &Heartbeat{Target: to, Member: Member{ID: c.Word(0), Epoch: int32(c.Int("epoch", 0)), Topics: c.List("topics")}}
	case "describe":
		return &Describe{to}
	case "offsets":
		return &ReadOffsets{to}
	case "load", "write": // by a partition's leader
		return &Store{Target: to, Offset: offset(), Owner: uint64(c.Int("owner", 1)), Sequence: uint64(c.Int("sequence", 0))}
	case "reset":
		return &AlterOffsets{to, []Offset{offset()}}
	case "delete-offsets":
		return &DeleteOffsets{to, map[[16]byte]bool{idOf(c.Word(0)): true}}
	}
	c.Unknown()
	return nil
}

func (s *script) print(c scripttest.Command, a *Response) {
	if a.Err != nil {
		fmt.Fprintln(s.out, a.Err.Message)
		return
	}
	var words []string
	if c.Name == "heartbeat" || c.Name == "describe" {
		words = strings.Fields(fmt.Sprint(a.State, " epoch ", a.Epoch))
	}
	for _, m := range a.Members {
		words = append(words, m.ID+":")
		for _, topic := range m.Assignment {
			words = append(words, fmt.Sprintf("%s%v", topic.Name, topic.Partitions))
		}
	}
	for _, o := range a.Offsets {
		start, _ := o.State.Start()
		words = append(words, fmt.Sprintf("%s-%d@%d", nameOf(o.Topic), o.Number, start))
	}
	fmt.Fprintln(s.out, cmp.Or(strings.Join(words, " "), "ok"))
}

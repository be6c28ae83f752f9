package mosquitto

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"cairn/engine/api"
	"cairn/engine/base/backoff"
)

const (
	// countTopic has the number of all retained messages, including those below $SYS.
	countTopic = "$SYS/broker/retained messages/count"
	// listAttempts is how often a list is requested that Mosquitto cuts short.
	listAttempts = 5
	// countAttempts is how many intervals Mosquitto's count gets to agree with the list.
	countAttempts, countWaitMax = 3, time.Minute
	// One request has at most this many topics.
	batchTopicsMax = 200
	// copyBytesMax is twice what a cluster with the most memory retains.
	copyBytesMax, copyTopicsMax = 256 << 20, 1 << 20
)

// Copy has a broker's retained messages, without those below $SYS.
type Copy struct {
	// Messages are ordered by topic. Taken is the time from which their lifetimes count.
	Messages []api.MQTTImportMessage
	Taken    time.Time
	// Proof says how it is known that the copy is complete. If it is empty, Gaps says what may be missing.
	Proof string
	Gaps  []string
}

// listing is the topics that have a retained message.
type listing struct {
	sizes map[string]int
	// whole means that Mosquitto's queue has dropped no topic.
	whole bool
	// count is the value of countTopic, or -1.
	count int
	// vanished is the number of topics that only the previous listing has. Mosquitto counts an expired
	// message until a subscription finds it, and those below $SYS expire all the time.
	vanished int
}

// Retained copies the retained messages from the running broker. It calls waiting before a pause.
//
// One subscription is not enough: at QoS 1 or 2, Mosquitto silently drops what exceeds its queue, and
// at QoS 0 it does not tell a message's QoS. So there are three steps:
//
//  1. List the topics at QoS 0, with a proof that the queue has dropped none (list).
//  2. Make sure that no ACL hides a topic, by Mosquitto's own count or by the ACL file (prove).
//  3. Request the topics by name at QoS 2, in batches that fit the queue (fetch).
func (s *Setup) Retained(ctx context.Context, login Login, messageBytesMax int, waiting func(time.Duration)) (*Copy, error) {
	var previous listing
	for attempt := 1; ; attempt++ {
		copied, found, err := s.tryCopy(ctx, login, messageBytesMax, previous, attempt > countAttempts || s.sysInterval > countWaitMax)
		if err != nil {
			return nil, fmt.Errorf("cannot copy the retained messages from Mosquitto at %s: %w", login.Address, err)
		}
		if copied != nil {
			return copied, nil
		}
		previous = found
		pause := s.sysInterval + 1500*time.Millisecond // Mosquitto counts in whole seconds
		waiting(pause)
		if !backoff.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

// tryCopy returns no copy if Mosquitto's next count may bring a proof, unless that was the last try.
func (s *Setup) tryCopy(ctx context.Context, login Login, messageBytesMax int, previous listing, last bool) (*Copy, listing, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := s.connect(ctx, login)
	if err != nil {
		return nil, listing{}, err
	}
	defer func() { _ = c.send(packets.DISCONNECT, 0, nil) }() // only spares Mosquitto's log an error
	found, err := c.list(s.filters())
	if err != nil {
		return nil, found, err
	}
	for topic := range previous.sizes {
		if _, stays := found.sizes[topic]; !stays {
			found.vanished++
		}
	}
	unchanged := found.count == previous.count && maps.Equal(found.sizes, previous.sizes)
	copied := &Copy{Taken: time.Now()}
	proof, gap, mayChange := s.prove(found, login.User)
	if mayChange && !last && !unchanged {
		return nil, found, nil
	}
	if gap != "" {
		copied.Gaps = []string{gap}
	}
	var topics []string
	for _, topic := range slices.Sorted(maps.Keys(found.sizes)) {
		switch size := found.sizes[topic]; {
		case strings.HasPrefix(topic, "$SYS/"):
		case size > messageBytesMax:
			copied.Gaps = append(copied.Gaps, fmt.Sprintf("the retained message of %.200q has %d bytes, and cairn's limit is %d", topic, size, messageBytesMax))
		default:
			topics = append(topics, topic)
		}
	}
	if copied.Gaps == nil {
		copied.Proof = proof
	}
	copied.Messages, err = c.fetch(topics, s.queueMax, messageBytesMax)
	return copied, found, err
}

// filters returns filters that do not overlap. # does not match topics that begin with $, so they
// include the first levels of such topics that the files mention.
func (s *Setup) filters() []string {
	var mentioned []string
	for _, r := range s.rules {
		mentioned = append(mentioned, r.Filter)
	}
	for _, b := range s.bridges {
		mentioned = append(mentioned, strings.Fields(b.Config["mqtt.topics"])...)
	}
	filters := []string{"#", "$SYS/#"}
	for _, filter := range mentioned {
		if level, _, _ := strings.Cut(filter, "/"); strings.HasPrefix(level, "$") && level != "$share" && !strings.ContainsAny(level, "{+#") {
			filters = append(filters, level+"/#")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(filters)))
}

// list lists the topics. Mosquitto handles one SUBSCRIBE without a pause, so once its queue is full,
// it drops the whole rest. The last filter is therefore a topic that is already known: if that
// arrives a second time, nothing before it was dropped.
func (c *conn) list(filters []string) (l listing, _ error) {
	last := ""
	for range 1 + listAttempts {
		l = listing{sizes: map[string]int{}, count: -1}
		request, marker, markers := filters, last, 0
		if marker != "" {
			request = append(slices.Clip(filters), marker)
		}
		err := c.exchange(request, 0, func(topic string, size int) bool {
			if topic == marker {
				markers++
			}
			if len(l.sizes) <= copyTopicsMax {
				l.sizes[topic], last = size, topic
			}
			return topic == countTopic && size < 100
		}, func(m api.MQTTImportMessage) {
			payload, _ := m.Payload.Decode()
			if count, err := strconv.Atoi(string(payload)); err == nil {
				l.count = count
			}
		})
		if len(l.sizes) > copyTopicsMax {
			err = fmt.Errorf("it has more than %d of them", copyTopicsMax)
		}
		if l.whole = markers >= 2 || len(l.sizes) == 0; err != nil || l.whole {
			return l, err
		}
	}
	return l, nil
}

// prove returns either why a listing has every retained message, or why it may not. Mosquitto
// updates its count only every sys_interval, so the latter may change.
func (s *Setup) prove(l listing, user string) (proof, gap string, mayChange bool) {
	readsAll := s.mayReadAll(user)
	_, readsSystem := l.sizes["$SYS/broker/version"]
	switch seen := len(l.sizes); {
	case !l.whole:
		return "", "Mosquitto's queue keeps dropping retained messages: set max_queued_messages and max_queued_bytes to 0, and reload it", false
	case l.count == seen:
		return "Mosquitto's own count agrees", "", false
	case readsAll && l.count <= seen+l.vanished:
		return "the login may read every topic, and Mosquitto's queue dropped none", "", false
	case l.count > seen:
		return "", fmt.Sprintf("Mosquitto counts %d more retained messages than it sends: the login may not read them, their topics begin with $, "+
			"or their publishers have lost the right to them (check_retain_source)", l.count-seen), true
	}
	return "", "the login may not read every topic, so retained messages may be hidden: use --mosquitto-user with a user who has `topic read #`", readsSystem
}

// fetch reads the messages of topics. It asks again for missing ones in smaller batches, in case a
// limit in bytes has dropped them. A message that does not come even alone has been deleted.
func (c *conn) fetch(topics []string, queueMax, messageBytesMax int) ([]api.MQTTImportMessage, error) {
	messages, total := map[string]api.MQTTImportMessage{}, 0
	wants := func(_ string, size int) bool {
		total += size
		return total <= copyBytesMax && size <= messageBytesMax+2 // with a packet ID
	}
	first := batchTopicsMax
	if queueMax > 0 {
		first = max(min(first, queueMax/2), 1)
	}
	for _, size := range []int{first, min(first, 10), 1} {
		missing := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return messages[topic].Topic != "" })
		for batch := range slices.Chunk(missing, size) {
			if err := c.exchange(batch, 2, wants, func(m api.MQTTImportMessage) { messages[m.Topic] = m }); err != nil {
				return nil, err
			}
			if total > copyBytesMax {
				return nil, errors.New("they have more than 256 MiB, which no cluster can retain")
			}
		}
	}
	return slices.SortedFunc(maps.Values(messages), func(a, b api.MQTTImportMessage) int { return strings.Compare(a.Topic, b.Topic) }), nil
}

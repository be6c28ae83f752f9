package series

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"cairn/engine/base/plural"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
)

var errForbidden = errors.New("access to this object is denied, although others can be read")

// Damage has one line for each object that is missing, altered or archived.
type Damage []string

// add records an error that describes damage, and returns any other error.
func (d *Damage) add(err error) error {
	if !isDamage(err) {
		return err
	}
	*d = append(*d, err.Error())
	return nil
}

func (d *Damage) sort() {
	slices.Sort(*d)
	*d = slices.Compact(*d)
}

// isDamage reports whether an error concerns one object. EIO is that of a file on a bad sector.
func isDamage(err error) bool {
	return slices.ContainsFunc([]error{ErrAltered, errForbidden, objects.ErrMissing, objects.ErrArchived, objects.ErrTooLarge, syscall.EIO},
		func(kind error) bool { return errors.Is(err, kind) })
}

// Archived reports whether one of the objects is only archived, so that its provider can bring it back.
func (d Damage) Archived() bool {
	return slices.ContainsFunc(d, func(line string) bool { return strings.Contains(line, objects.ErrArchived.Error()) })
}

// Err returns an error that wraps archive.ErrDamaged and names the first objects, or nil.
func (d Damage) Err() error {
	const shown = 10
	if len(d) == 0 {
		return nil
	}
	if len(d) > shown {
		d = append(d[:shown:shown], fmt.Sprintf("and %d more, which `cairn backup verify` lists", len(d)-shown))
	}
	return fmt.Errorf("%w: %s", archive.ErrDamaged, strings.Join(d, "; "))
}

// Loss is something that damage has cost: records of one partition, metadata, or whole runs.
type Loss struct {
	Series string `json:"series"`

	// Topic is empty if the name is unknown. Each range of Offsets excludes its end.
	Topic     string          `json:"topic,omitempty"`
	TopicID   string          `json:"topic_id,omitempty"`
	Partition *int            `json:"partition,omitempty"`
	Offsets   []archive.Range `json:"offsets,omitempty"`
	// Uncertain is set instead of Offsets for records that are restored as an earlier run had them.
	Uncertain []archive.Range `json:"uncertain_offsets,omitempty"`

	// The runs from FirstRun to LastRun have lost these sections of their metadata, wholly or in part.
	// Without Metadata, they have lost their manifests.
	FirstRun int64    `json:"first_run,omitempty"`
	LastRun  int64    `json:"last_run,omitempty"`
	Metadata []string `json:"metadata,omitempty"`
	// Substitute is the run from which a restore takes what is lost of that metadata.
	Substitute int64 `json:"substitute_run,omitempty"`
}

func lostRun(series string, run int64) Loss { return Loss{Series: series, FirstRun: run, LastRun: run} }

// String describes the loss in words.
func (l Loss) String() string {
	if l.Partition != nil {
		partition := fmt.Sprintf("topic %s, partition %d", cmp.Or(l.Topic, "ID "+l.TopicID), *l.Partition)
		if l.Uncertain != nil {
			return fmt.Sprintf("%s, any later change at %s, such as a transaction's commit or a truncation", partition, describeOffsets(l.Uncertain))
		}
		return partition + ", " + describeOffsets(l.Offsets)
	}
	runs := fmt.Sprintf("run %d of series %s", l.FirstRun, l.Series)
	if l.LastRun > l.FirstRun {
		runs = fmt.Sprintf("runs %d to %d of series %s", l.FirstRun, l.LastRun, l.Series)
	}
	if l.Metadata == nil {
		return "the whole of " + runs
	}
	var names []string
	for _, section := range l.Metadata {
		names = append(names, describeSection(section))
	}
	text := fmt.Sprintf("metadata of %s (%s)", runs, strings.Join(names, ", "))
	if l.Substitute != 0 {
		text += fmt.Sprintf(", for which that of run %d is used", l.Substitute)
	}
	return text
}

func describeOffsets(list []archive.Range) string {
	var ranges []string
	for _, r := range list {
		text := strconv.FormatInt(r.Start, 10)
		if r.End-1 > r.Start {
			text += fmt.Sprint(" to ", r.End-1)
		}
		ranges = append(ranges, text)
	}
	offsets := "offsets"
	if len(ranges) == 1 {
		offsets = plural.Choose(list[0].End-list[0].Start, "offset", offsets)
	}
	return offsets + " " + strings.Join(ranges, ", ")
}

// Summarize describes the first few losses in one line.
func Summarize(losses []Loss) string {
	const shown, charactersMax = 10, 400
	var texts []string
	for _, l := range losses[:min(len(losses), shown)] {
		text := l.String()
		if len(text) > charactersMax {
			text = fmt.Sprintf("%.*s…", charactersMax, text)
		}
		texts = append(texts, text)
	}
	if len(losses) > shown {
		texts = append(texts, fmt.Sprintf("and %d more", len(losses)-shown))
	}
	return strings.Join(texts, "; ")
}

func describeSection(section string) string {
	return cmp.Or(map[string]string{
		archive.SectionHeader:     "dynamic broker settings",
		archive.SectionTopics:     "names and settings of topics",
		archive.SectionOffsets:    "group offsets",
		archive.SectionZnodes:     "znodes",
		allState:                  "users, ACLs, the CA, the security policy, connectors, retained MQTT messages and other settings",
		"/cairn/kafka/acls":       "Kafka ACLs",
		"/cairn/mqtt-retained":    "retained MQTT messages",
		"/cairn/secret/authority": "the CA",
		"/cairn/secret/connect":   "connectors",
		"/cairn/secret/users":     "users",
		"/cairn/security":         "the security policy",
	}[section], fmt.Sprintf("the settings in %.60q", section))
}

// gaps collects the lost offsets of partitions. The ranges may overlap.
type gaps map[Key][]archive.Range

func (g gaps) add(key Key, r archive.Range) {
	if r.Start < r.End {
		g[key] = append(g[key], r)
	}
}

func (g gaps) addAll(other gaps) {
	for key, ranges := range other {
		g[key] = append(g[key], ranges...)
	}
}

// losses returns one loss for each partition, with its ranges in order.
func (g gaps) losses(series string) (all []Loss) {
	for key, ranges := range g {
		id, partition := key.split()
		l := Loss{Series: series, TopicID: formatID(id), Partition: &partition}
		for _, r := range slices.SortedFunc(slices.Values(ranges), func(a, b archive.Range) int { return cmp.Compare(a.Start, b.Start) }) {
			if last := len(l.Offsets) - 1; last >= 0 && r.Start <= l.Offsets[last].End {
				l.Offsets[last].End = max(l.Offsets[last].End, r.End)
			} else {
				l.Offsets = append(l.Offsets, r)
			}
		}
		all = append(all, l)
	}
	slices.SortFunc(all, func(a, b Loss) int { return cmp.Or(cmp.Compare(a.TopicID, b.TopicID), *a.Partition-*b.Partition) })
	return all
}

// uncertainties is like losses, for offsets that are uncertain.
func (g gaps) uncertainties(series string) []Loss {
	all := g.losses(series)
	for i, l := range all {
		all[i].Offsets, all[i].Uncertain = nil, l.Offsets
	}
	return all
}

// nameTopics names the topics of those losses that concern one of the topics.
func nameTopics(losses []Loss, topics []archive.Topic) {
	names := map[string]string{}
	for _, t := range topics {
		names[formatID(t.ID)] = t.Name
	}
	for i, l := range losses {
		if l.Partition != nil {
			losses[i].Topic = cmp.Or(l.Topic, names[l.TopicID])
		}
	}
}

// formatID formats a topic ID as Kafka does.
func formatID(id []byte) string { return base64.RawURLEncoding.EncodeToString(id) }

// split reverses KeyOf. A malformed key gives arbitrary values.
func (k Key) split() (topicID []byte, partition int) {
	id, number, _ := strings.Cut(string(k), "-")
	topicID, _ = hex.DecodeString(id)
	partition, _ = strconv.Atoi(number)
	return topicID, partition
}

// hasTopic takes a result of formatID.
func (m *manifest) hasTopic(formattedID string) bool {
	id, _ := base64.RawURLEncoding.DecodeString(formattedID)
	_, has := m.Partitions[KeyOf(id, 0)]
	return has
}

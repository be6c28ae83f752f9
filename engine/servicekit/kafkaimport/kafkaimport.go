// Package kafkaimport copies a running Kafka cluster into a cairn cluster. It reads the source as a
// client, and sends requests to /api/v1/restore/import. It runs in the command line's process, and must
// never change the source.
//
//  1. Plan makes a Reading of the source: the topics (topics.go) with their settings (settings.go), the
//     groups (groups.go), the ACLs and quotas (rights.go), the passwords (users.go), and from ZooKeeper
//     other applications' znodes (zookeeper.go).
//  2. Reading.Check is the dry run. It returns a Copier, which continues any unfinished copy (move.go).
//  3. The Copier works in rounds (copier.go). Each reads the topics again, checks that the source still
//     has what was copied (verify.go), and copies the next committed records (records.go). The node
//     reads them back.
//  4. Follow repeats rounds for ever. Finish repeats them until the source has stayed unchanged, and
//     then makes the cluster serve clients.
//
// The cluster has all the state that a later command needs. One goroutine sends records while the
// caller's fetches the next. The Kafka and ZooKeeper clients own the others.
package kafkaimport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/control/backup"
	"cairn/engine/kafka/retry"
	"cairn/engine/storage/backup/archive"
)

// Config names the source.
type Config struct {
	// Bootstrap is a comma-separated list of HOST:PORT, and Properties are those of a Kafka client.
	Bootstrap  string
	Properties map[string]string
	// ZooKeeper is the brokers' zookeeper.connect, or empty. ZooKeeperAuth is USER:PASSWORD for the digest
	// scheme, or empty.
	ZooKeeper, ZooKeeperAuth string
	// Metadata is a copy of a KRaft controller's metadata directory, or empty.
	Metadata string
	Topics   Selection
	// AllowUnprotected permits a cluster that requires less of its clients than the source does.
	AllowUnprotected bool
}

// scope identifies what moves. It begins with the scope of the same topics without passwords and znodes.
func (c *Config) scope() string {
	if c.ZooKeeper+c.Metadata != "" {
		return c.Topics.id() + "+metadata"
	}
	return c.Topics.id()
}

// Summary describes what an import copies.
type Summary struct {
	ClusterID string  `json:"cluster_id"`
	Topics    []Topic `json:"topics"`
	// Bytes is the size of one replica of all partitions, on the brokers' disks.
	Bytes  int64 `json:"bytes"`
	Groups int   `json:"groups"`
	ACLs   int   `json:"acls"`
	Quotas int   `json:"quotas"`
	Users  int   `json:"users"`
	Znodes int   `json:"znodes"`
	// Records counts the records that this command has copied.
	Records int64 `json:"records"`
	// Notes name what does not move, Warnings what would misdirect clients, Unknown what may not fit,
	// and Obstacles what prevents the import.
	Notes     []string `json:"notes"`
	Warnings  []string `json:"warnings"`
	Unknown   []string `json:"unknown"`
	Obstacles []string `json:"obstacles"`
}

// Topic is a line of a Summary.
type Topic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Bytes      int64  `json:"bytes"`
}

// Reading is one reading of the source, without its records. It is not safe for concurrent use.
type Reading struct {
	Summary

	cfg    Config
	client *kgo.Client
	admin  *kadm.Client
	// at is the time at which the reading began.
	at       time.Time
	manifest archive.Manifest
	// topics is in the order of the manifest's, and names has the names of all topics but the internal ones.
	topics    []*sourceTopic
	names     []string
	sizes     archive.Sizes
	tree      bytes.Buffer // in the format of package dump
	treeBytes int64        // in memory
	modified  int64        // grows with each change of a znode's data or ACL
	needs     backup.Protection
	// reading names the groups whose members may consume a selected topic.
	reading []string
	// protocols are the security protocols of the source's listeners.
	protocols []string
	// addresses are the addresses that the source advertises, on all its listeners.
	addresses []string
}

// readStep reads a part of the source.
type readStep func(*Reading, context.Context) error

// The steps of a round that only copies records, and of a complete reading.
var (
	topicSteps = []readStep{(*Reading).readTopics, (*Reading).readOffsets, (*Reading).readSettings}
	allSteps   = append(slices.Clip(topicSteps),
		(*Reading).readGroups, (*Reading).readListeners, (*Reading).readACLs, (*Reading).readQuotas, (*Reading).readUsers)
)

// Plan connects to the source, and reads everything but its records.
func Plan(ctx context.Context, cfg Config) (*Reading, error) {
	client, login, err := connect(cfg)
	if err != nil {
		return nil, err
	}
	var x *Reading
	if err = client.Ping(ctx); err == nil {
		err = retry.For(retry.Window)(ctx, func() (err error) {
			if x, err = (&Reading{cfg: cfg, client: client, needs: backup.Protection{Logins: login}}).read(ctx, allSteps); err != nil {
				return err
			}
			return x.checkFormats(ctx)
		})
	}
	if err != nil {
		client.Close()
		return nil, fmt.Errorf("read Kafka at %s: %w", cfg.Bootstrap, err)
	}
	x.refuse("no topic matches these patterns of --topic, in which * stands for any characters", unmatched(cfg.Topics.Include, x.names))
	x.note("no topic matches these patterns of --exclude-topic, in which * stands for any characters", unmatched(cfg.Topics.Exclude, x.names))
	if open := x.openTransactions(ctx); open != "" {
		x.Notes = append(x.Notes, "the import cannot finish before these open transactions have ended: "+open)
	}
	return x, nil
}

// read makes a new reading of the same source.
func (x *Reading) read(ctx context.Context, steps []readStep) (*Reading, error) {
	next := &Reading{
		Summary: Summary{Topics: []Topic{}, Notes: []string{}, Warnings: []string{}, Unknown: []string{}, Obstacles: []string{}},
		cfg:     x.cfg, client: x.client, admin: kadm.NewClient(x.client), at: wallTime(), needs: x.needs,
	}
	next.manifest.Header.Time = next.at
	for _, step := range steps {
		if err := step(next, ctx); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// again is like read, but fails for another cluster or an obstacle.
func (x *Reading) again(ctx context.Context, steps []readStep) (*Reading, error) {
	next, err := x.read(ctx, steps)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read Kafka: %w", err)
	case next.ClusterID != x.ClusterID:
		return nil, fmt.Errorf("%s is now Kafka cluster %.100q instead of %.100q", x.cfg.Bootstrap, next.ClusterID, x.ClusterID)
	case len(next.Obstacles) > 0:
		return nil, errors.New(strings.Join(next.Obstacles, "; "))
	}
	return next, nil
}

// Close closes the connections to the source, which all its readings share.
func (x *Reading) Close() { x.client.Close() }

// changesSince names what differs from an earlier complete reading.
func (x *Reading) changesSince(old *Reading) []string {
	changed := slices.Concat(x.manifest.Lacks(&old.manifest), old.manifest.Lacks(&x.manifest))
	if !slices.EqualFunc(x.topics, old.topics, func(a, b *sourceTopic) bool { return a.id == b.id }) {
		changed = append(changed, "the list of topics")
	} else if !slices.EqualFunc(x.manifest.Topics, old.manifest.Topics, func(a, b archive.Topic) bool { return maps.Equal(a.Settings, b.Settings) }) {
		changed = append(changed, "topic settings")
	}
	if x.Znodes != old.Znodes || x.modified != old.modified {
		changed = append(changed, "znodes")
	}
	return slices.Compact(changed)
}

// about returns a note about some names, or nothing without names.
func about(text string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	return []string{text + ": " + strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")}
}

func (x *Reading) note(text string, names []string) { x.Notes = append(x.Notes, about(text, names)...) }
func (x *Reading) refuse(text string, names []string) {
	x.Obstacles = append(x.Obstacles, about(text, names)...)
}

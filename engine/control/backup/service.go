package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/control/backup/ownstate"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/spool"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/envelope"
	"cairn/platform/clock"
)

// busyWait is how long a request waits for the node's previous backup or restore to end. An operation
// whose client was just interrupted needs a moment to notice that.
const busyWait = 3 * time.Second

// The system properties that disable backups and restores if they are false.
const (
	backupProperty  = "zookeeper.admin.snapshot.enabled"
	restoreProperty = "zookeeper.admin.restore.enabled"
)

// ErrDisabled means that a system property of zoo.cfg disables the operation.
var ErrDisabled = errors.New("this operation is disabled")

// Config configures a Service.
type Config struct {
	// Release is the node's version, which is stored in backups.
	Release string
	Limits  limits.Limits
	// Properties holds the system properties of zoo.cfg, which can disable backups and restores.
	Properties map[string]string
}

// Deps are the dependencies of a Service.
type Deps struct {
	Store *metastore.Store
	Spool *spool.Spool
	Log   *slog.Logger
	Clock clock.Clock
	// Kafka is nil if the node does not serve Kafka.
	Kafka *Kafka
}

// Kafka gives access to the cluster's brokers.
type Kafka struct {
	NodeID  int32
	Catalog func() *catalog.Snapshot
	// Serve serves a connection to this node's broker with admin privileges. Dial opens such a
	// connection to another node, and is nil on a standalone node.
	Serve func(net.Conn)
	Dial  func(node uint64) (net.Conn, error)
	// Protection describes this node's broker.
	Protection func() Protection
}

// Service runs full backups and restores, one at a time.
type Service struct {
	cfg   Config
	deps  Deps
	parts []ownstate.Part
	busy  chan struct{} // holds a value while an operation runs
}

// New returns a Service. It needs no closing: an operation ends with its HTTP connection.
func New(cfg Config, deps Deps) *Service {
	return &Service{cfg: cfg, deps: deps, busy: make(chan struct{}, 1)}
}

// Include adds a service's state to backups and restores. Call it before the first operation.
func (s *Service) Include(part ownstate.Part) { s.parts = append(s.parts, part) }

// begin starts an operation, unless the given system property disables it or another one is running.
func (s *Service) begin(property string) error {
	if err := s.checkEnabled(property); err != nil {
		return err
	}
	select {
	case s.busy <- struct{}{}:
		return nil
	case <-time.After(busyWait):
		return temporary("this node is running another backup or restore: retry when that has finished")
	}
}

func (s *Service) checkEnabled(property string) error {
	if property != "" && s.cfg.Properties[property] == "false" {
		return fmt.Errorf("%w by %s=false", ErrDisabled, property)
	}
	return nil
}

func (s *Service) end() { <-s.busy }

// Write writes a full backup. The caller must have checked that the client is an admin; its address
// is for the log.
func (s *Service) Write(ctx context.Context, w io.Writer, encryption envelope.Encryption, remote string) error {
	if err := s.begin(backupProperty); err != nil {
		return err
	}
	defer s.end()
	e, err := s.beginExport(ctx, nil)
	if err != nil {
		return s.failed("backup", err)
	}
	defer e.close()
	content, err := encryption.Writer(w)
	if err != nil {
		return s.failed("backup", err)
	}
	err = s.send(ctx, e, content, remote)
	return errors.Join(err, content.Close())
}

// Restore restores a full backup, and returns notes for the admin. See Write for the client, and
// restoreOptions for keepExpired and replaceZnodes. Without the latter, the error may wrap
// spool.ErrLosesZnodes.
func (s *Service) Restore(ctx context.Context, file io.Reader, sizes archive.Sizes, keepExpired, replaceZnodes bool, remote string) ([]string, error) {
	if err := s.begin(restoreProperty); err != nil {
		return nil, err
	}
	defer s.end()
	notes, err := s.restore(ctx, bufio.NewReaderSize(file, 64<<10), restoreOptions{sizes: sizes, keepExpired: keepExpired, replaceZnodes: replaceZnodes})
	if err != nil {
		return nil, s.failed("restore", err)
	}
	s.deps.Log.Info("restored a full backup", "remote", remote)
	return append([]string{}, notes...), nil
}

// CancelRestore deletes the topics of an unfinished restore. See Write for the client.
func (s *Service) CancelRestore(ctx context.Context, remote string) error {
	if err := s.begin(""); err != nil {
		return err
	}
	defer s.end()
	if err := s.cancel(ctx); err != nil {
		return s.failed("cancel", err)
	}
	s.deps.Log.Info("canceled an unfinished restore", "remote", remote)
	return nil
}

// failed logs and returns an error, which a client that has disconnected would never see.
func (s *Service) failed(operation string, err error) error {
	s.deps.Log.Warn("a full backup or restore failed", "operation", operation, "error", err)
	return err
}

// send writes an export to w. An error is also reported inside the stream.
func (s *Service) send(ctx context.Context, e *export, w io.Writer, remote string) error {
	out := archive.NewWriter(w)
	if err := e.write(ctx, out); err != nil {
		s.deps.Log.Warn("a full backup failed", "remote", remote, "error", err)
		_ = out.Fail(err) // the client may have disconnected
		return err
	}
	s.deps.Log.Info("sent a full backup", "remote", remote, "topics", len(e.manifest.Topics))
	return nil
}

func (s *Service) now() time.Time { return s.deps.Clock.Now().Wall }

// sync waits until this node's copy of the tree is up to date.
func (s *Service) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	if err := s.deps.Store.Sync(ctx); err != nil {
		return temporary("the cluster has no quorum (%w); `cairn doctor` shows the cause", err)
	}
	return nil
}

// restoring reports whether the cluster has an unfinished restore.
func (s *Service) restoring() (unfinished bool, err error) {
	err = s.deps.Store.View(func(t *znode.Tree) { unfinished = markerZxid(t) != 0 })
	return unfinished, err
}

// checkNoKafka is for a node that does not serve Kafka. It fails if the cluster has topics.
func (s *Service) checkNoKafka() error {
	topics := 0
	err := s.deps.Store.View(func(t *znode.Tree) { topics = len(metastore.Children(t, path.Dir(catalog.TopicPath("any")))) })
	if err == nil && topics > 0 {
		return errors.New("the cluster has topics, but this node does not serve Kafka: use a node that does")
	}
	return err
}

// announce gives the brokers a moment to learn that a restore has ended, so that they serve a client
// that connects right after the command. The b argument may be nil.
func (s *Service) announce(ctx context.Context, b *brokers) {
	if b == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, busyWait)
	defer cancel()
	_ = b.syncAll(ctx) // a slow broker catches up by itself
}

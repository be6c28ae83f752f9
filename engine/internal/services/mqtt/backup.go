package mqtt

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"cairn/engine/api/retry"
	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/services/mqtt/hub"
	"cairn/engine/internal/services/mqtt/server"
	"cairn/engine/internal/services/mqtt/state"
	"cairn/engine/internal/storage/archive"
)

// retainedPath exists only in backups. Each of its children is a list of retained messages
// (state.AppendMessage), whose Expiry is the lifetime that remained at the backup.
const retainedPath = "/cairn/mqtt-retained"

// retainedBackup implements ownstate.External. Sessions are not backed up: their packet IDs would
// contradict those that the clients have by the time of a restore.
type retainedBackup struct {
	server *server.Server
	memory uint64
}

func (retainedBackup) Read(*znode.Tree) []archive.Znode { return nil }

func (b retainedBackup) Export(ctx context.Context) (pages []archive.Znode, err error) {
	for after, more := "", b.server.Enabled(); more; {
		var messages []server.Message
		messages, more, err = b.server.Retained(ctx, server.Identity{Owner: true}, "", after, 0)
		if err != nil {
			return nil, fmt.Errorf("read the retained MQTT messages: %w", temporary(err))
		}
		var data []byte
		for i := range messages {
			data, after = state.AppendMessage(data, &messages[i]), messages[i].Topic
		}
		if data != nil {
			pages = append(pages, archive.Znode{Path: fmt.Sprintf("%s/%06d", retainedPath, len(pages)), Data: data})
		}
	}
	return pages, nil
}

func (retainedBackup) Validate(z archive.Znode) error {
	_, err := decodePage(z)
	return err
}

// Merge refuses a backup whose retained messages cannot fit, before the restore changes anything.
func (b retainedBackup) Merge(_ *ownstate.State, m *archive.Manifest, _ *znode.Tree) error {
	var memory, bytes int64
	for _, z := range m.State {
		messages, _ := decodePage(z) // none for another part's znode
		for i := range messages {
			memory, bytes = memory+state.RetainedCost(messages[i].Topic), bytes+int64(messages[i].Size())
		}
	}
	if limits := hub.LimitsFor(b.memory); memory > limits.RetainedMemory || bytes > hub.WithHeadroom(limits.RetainedBytes) {
		return errors.New("the backup has more retained MQTT messages than this node can hold: give the nodes more memory with --memory")
	}
	return nil
}

// Import keeps the cluster's retained messages, and adds those of the backup's other topics.
func (b retainedBackup) Import(ctx context.Context, m *archive.Manifest) error {
	for _, z := range m.State {
		messages, _ := decodePage(z)
		if messages = age(messages, time.Since(m.Header.Time)); len(messages) == 0 {
			continue
		}
		b.server.Enable()
		if err := b.server.Publish(ctx, server.Identity{Owner: true}, messages...); err != nil {
			return fmt.Errorf("restore the retained MQTT messages: %w", temporary(err))
		}
	}
	return nil
}

// age shortens the messages' lifetimes, and removes those that have expired since the backup.
func age(messages []server.Message, passed time.Duration) (alive []server.Message) {
	for _, m := range messages {
		if left := int64(m.Expiry) - int64(max(passed, 0)/time.Second); m.Expiry == 0 || left > 0 {
			m.Expiry = uint32(max(left, 0))
			alive = append(alive, m)
		}
	}
	return alive
}

func decodePage(z archive.Znode) ([]server.Message, error) {
	if path.Dir(z.Path) != retainedPath {
		return nil, ownstate.ErrForeign
	}
	if len(z.Data) > 3*server.PacketBytesMax {
		return nil, errors.New("it is too large")
	}
	messages, err := state.DecodeMessages(z.Data)
	for i := 0; i < len(messages) && err == nil; i++ {
		messages[i].Retain, messages[i].Restored = true, true
		err = server.CheckMessage(&messages[i])
	}
	return messages, err
}

// temporary lets a backup or a restore continue after the hub has moved.
func temporary(err error) error {
	if errors.Is(err, server.ErrUnavailable) {
		return retry.Mark(err)
	}
	return err
}

package cluster

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/quorum"
	"cairn/platform/clock"
	"cairn/platform/identity"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// founder returns the manager of a cluster whose only node is at first:1. Call it in virtual time.
func founder(t *testing.T) *Manager {
	runtime := mailbox.NewThreads(clock.System())
	flushes := syncer.New(runtime, syncer.Config{Name: "test"})
	t.Cleanup(flushes.Close)
	first, _ := serverAt(1, "first:1")
	e, err := ensemble.Open(
		ensemble.Config{Dir: t.TempDir(), NodeID: 1, Servers: quorum.Config{Servers: []quorum.Server{first}}, Limits: limits.Derive(0).ZooKeeper},
		ensemble.Deps{Runtime: runtime, FS: vfs.OS(), Syncer: flushes, Observer: observe.Discard(), Random: rand.Reader})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	time.Sleep(5 * time.Second)
	m := &Manager{log: slog.New(slog.DiscardHandler), ensemble: e, store: metastore.New(e)}
	if err := m.store.Write(t.Context(), slices.Concat(metastore.Upsert(keyPath("1"), nil), metastore.Upsert(secretPath, nil))...); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestEachKeyIsAdmittedOnceWithTheCurrentSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := founder(t)
		for _, c := range []struct {
			key            byte
			advertise      string
			secretReplaced bool
			want           string
		}{
			{1, "", false, "server.2=192.0.2.1:7"},
			{1, "", false, "server.2=192.0.2.1:7"},
			{2, "", true, "the join secret has just been replaced"},
			{3, "first:1", false, "node 1 is online"},
			{4, "no port", false, "no port"},
			{5, "third:3", false, "server.3=third:3"},
		} {
			sameSecret, _ := m.checkSecretOp()
			if c.secretReplaced {
				m.store.Write(t.Context(), metastore.Upsert(secretPath, []byte("new"))...)
			}
			q := joinRequest{Key: identity.Public{c.key}, Port: 7, Advertise: c.advertise}
			place, err := m.admit(t.Context(), &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}, q, sameSecret)
			if a, _ := m.LookUp(q.Key); !strings.Contains(fmt.Sprint(place.Servers, err), c.want) || a.Known != (err == nil) {
				t.Errorf("%+v: got %+v and %v; the key is stored: %t", c, place, err, a.Known)
			}
		}
	})
}

func TestListedNodeGetsItsPositionIfNoNodeHadIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := founder(t)
		for _, c := range []struct {
			key    byte
			listed listedAs
			want   string
		}{
			{1, listedAs{3, "c:3"}, "server.3=c:3"},
			{1, listedAs{2, "c:3"}, "server.3=c:3"},
			{2, listedAs{2, "b:2"}, "server.2=b:2"},
			{3, listedAs{2, "b:2"}, "server.4=b:2"},
			{4, listedAs{1 << 40, "e:5"}, "server.5=e:5"},
			{5, listedAs{1, "first:1"}, "node 1 is online"},
		} {
			sameSecret, _ := m.checkSecretOp()
			q := joinRequest{Key: identity.Public{c.key}, Port: 7, Listed: c.listed}
			place, err := m.admit(t.Context(), &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}, q, sameSecret)
			if !strings.Contains(fmt.Sprint(place.Servers, err), c.want) {
				t.Errorf("%+v: got %+v and %v", c, place, err)
			}
		}
	})
}

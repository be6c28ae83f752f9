package listen

import (
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/admission"
	"cairn/platform/observe"
)

func TestSilentConnectionsDoNotEvictLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		places := &Slots{UnauthenticatedMax: 2}
		cfg := Config{Slots: places, Logins: admission.New(1, 100, observe.Discard().Metrics), Log: slog.New(slog.DiscardHandler)}
		d := New(cfg, func(g *Conn) {
			for range 2 {
				if _, err := io.CopyN(io.Discard, g.Conn, 1); err != nil || g.Login.Do(func() {}) != nil {
					return
				}
			}
			if g.Known() {
				echo(g)
			}
		})
		const logins = 5
		var clients []net.Conn
		for i := range 20 {
			client, server := net.Pipe()
			clients = append(clients, client)
			if d.Admit(server); i < logins {
				_, _ = client.Write([]byte{1})
			}
			synctest.Wait()
		}
		if got, want := places.Open(), logins+places.UnauthenticatedMax; got != want {
			t.Errorf("%d connections are open, want %d", got, want)
		}
		began := time.Now()
		if d.awaitSpace(); time.Since(began) != firstMessageTime {
			t.Errorf("while logins wait, new connections are safe for %v", time.Since(began))
		}
		for i, c := range clients {
			go func() {
				if _, _ = c.Write([]byte{2}); i < logins && !served(t, c) {
					t.Errorf("login %d was evicted", i)
				}
				_ = c.Close()
			}()
		}
		if d.Wait(); places.Open() != 0 {
			t.Errorf("%d connections are still counted", places.Open())
		}
	})
}

// Package unlock is the network side of an encrypted machine:
//
//   - [Server] unlocks the machine's peers. It also runs while the machine is locked itself, or a site
//     could not recover from a power cut.
//   - [Client] asks those peers.
//   - [Page] says why the machine is locked, and accepts the recovery key.
//
// Addresses are only hints, because a false peer can neither learn nor supply a key. The package writes
// nothing to a disk, and its goroutines end with each call.
package unlock

import (
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"cairn/platform/appliance/tang"
	"cairn/platform/appliance/vault"
)

// Port is the TCP port of a Server. Service is its DNS-SD type, with the record's ID as the instance.
const (
	Port    = 9602
	Service = "_cairn-unlock._tcp"
)

const (
	recoverPath = "/rec/"    // POST, with a key's ID
	lockedPath  = "/locked/" // GET, with a record's ID: status 204 if that machine is locked
	// deletedText tells a deleted key from a request that has reached another machine.
	deletedText = "no such key on "
)

// Server responds to other machines.
type Server struct {
	Vault *vault.Vault
	Log   *slog.Logger
	// Seen receives the address from which a peer has asked.
	Seen func(peer string, at netip.Addr)

	mu     sync.Mutex // protects logged; held during an exchange, which limits them to one CPU
	logged map[int32]time.Time
}

// Handler returns the routes.
func (s *Server) Handler() http.Handler {
	s.logged = map[int32]time.Time{}
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+recoverPath+"{key}", s.serveExchange)
	mux.HandleFunc("GET "+lockedPath+"{id}", func(w http.ResponseWriter, r *http.Request) {
		if s.Vault.Locked() && r.PathValue("id") == s.Vault.Record().ID {
			w.WriteHeader(http.StatusNoContent)
		} else {
			http.NotFound(w, r)
		}
	})
	return mux
}

func (s *Server) serveExchange(w http.ResponseWriter, r *http.Request) {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // a TCP connection always has one
	var response []byte
	request, err := io.ReadAll(http.MaxBytesReader(w, r.Body, tang.MessageBytesMax))
	if err == nil {
		response, err = s.respond(r.PathValue("key"), request, from.Addr().Unmap())
	}
	switch {
	case err != nil:
		http.Error(w, "the request is not a JWK on P-256", http.StatusBadRequest)
	case response == nil:
		http.Error(w, deletedText+s.Vault.Record().ID, http.StatusNotFound)
	default:
		w.Header().Set("Content-Type", tang.ContentType)
		_, _ = w.Write(response) // fails only if the client has disconnected
	}
}

// respond returns nil if the machine has no such key.
func (s *Server) respond(id string, request []byte, from netip.Addr) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, key := range s.Vault.Record().Keys {
		if tang.ID(key.Public) != id {
			continue
		}
		s.Seen(key.Peer, from)
		if time.Since(s.logged[node]) > time.Minute {
			s.logged[node] = time.Now()
			s.Log.Info("a peer asks to be unlocked", "node", node, "address", from)
		}
		return key.Respond(request)
	}
	return nil, nil
}

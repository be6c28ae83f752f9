package rest

import (
	"maps"
	"sync"
	"time"
)

const (
	// persistentMax is half of the HTTP server's connections, and idleTime is its idle timeout.
	persistentMax = 64
	idleTime      = 2 * time.Minute
)

// persistent limits the connections that stay open between requests. A serializer needs the registry
// only when it starts, and the idle connections of many clients would lock out the next one.
type persistent struct {
	mu   sync.Mutex           // protects used; nothing is called while it is held
	used map[string]time.Time // by remote address
}

// admit reports whether a connection may stay open after its request.
func (p *persistent) admit(remote string, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.used[remote]; !known {
		maps.DeleteFunc(p.used, func(_ string, used time.Time) bool { return now.Sub(used) > idleTime })
		if len(p.used) >= persistentMax {
			return false
		}
	}
	if p.used == nil {
		p.used = map[string]time.Time{}
	}
	p.used[remote] = now
	return true
}

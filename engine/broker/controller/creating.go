package controller

import "sync"

// autoCreateMax is the maximum number of automatic topic creations in progress.
const autoCreateMax = 256

// creating is the set of topics that AutoCreate is creating. It suppresses duplicates, because a
// waiting client retries every 100 ms.
type creating struct {
	mu    sync.Mutex // protects names; nothing is called while it is held
	names map[string]bool
}

// begin adds name to the set, and reports whether the caller should create the topic. It returns
// false if the topic is already being created or the set is full.
func (c *creating) begin(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names[name] || len(c.names) >= autoCreateMax {
		return false
	}
	if c.names == nil {
		c.names = map[string]bool{}
	}
	c.names[name] = true
	return true
}

func (c *creating) end(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.names, name)
}

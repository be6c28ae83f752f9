package quorum

import "slices"

// WithoutStatic removes each client address that the server's line in the local configuration file
// does not have, and reports whether it removed any. Older builds wrote the first leader's static
// clientPort into that server's line. ZooKeeper never publishes that port
// (QuorumPeer.QuorumServer.toString, isClientAddrFromStatic), because clients that watch
// /zookeeper/config would then connect only to that server.
func (c Config) WithoutStatic(file Config) (next Config, ok bool) {
	next = Config{Servers: slices.Clone(c.Servers), Version: c.Version}
	for i := range next.Servers {
		s := &next.Servers[i]
		if own, known := file.Server(s.ID); known && own.ClientAddress == "" && s.ClientAddress != "" {
			s.ClientAddress, ok = "", true
		}
	}
	return next, ok
}

// Package zkconfig applies a parsed zoo.cfg to the configurations of the ensemble and of the
// ZooKeeper server, and lists the settings that cairn ignores.
//
// It consists of plain functions without state. Parsing belongs to package zoocfg.
package zkconfig

import (
	"crypto"
	"os"
	osuser "os/user"
	"strconv"
	"strings"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/ensemble/znode"
)

// ApplyToEnsemble applies the settings for sessions, feature flags, container cleanup and limits.
func ApplyToEnsemble(c *ensemble.Config, f *zoocfg.Config) {
	c.TickTime, c.ReadOnlyMode, c.LocalSessions = f.TickTime, f.ReadOnlyMode, f.LocalSessions
	c.FlushDelay = f.FlushDelay
	c.SessionTimeoutMin, c.SessionTimeoutMax = f.MinSessionTimeout, f.MaxSessionTimeout
	c.ReapInterval = f.ContainerCheckInterval
	c.ReapPerMinuteMax = f.ContainerPerMinuteMax
	c.ContainerNeverUsedMax = f.ContainerNeverUsed
	if f.StandaloneEnabled {
		c.VotersMin = 2
	}
	for on, flag := range map[znode.Flags]bool{
		znode.FlagExtendedTypes: f.ExtendedTypes, znode.FlagEnforceQuota: f.EnforceQuota, znode.FlagSkipACL: f.SkipACL,
	} {
		if flag {
			c.Flags |= on
		}
	}
	applyLimits(&c.Limits, f)
}

// applyLimits applies the limits in a zoo.cfg, and raises the limits that depend on them.
func applyLimits(l *limits.ZooKeeper, f *zoocfg.Config) {
	if f.FrameBytesMax > 0 {
		l.ProposalBytesMax += max(f.FrameBytesMax-l.FrameBytesMax, 0)
		l.FrameBytesMax = f.FrameBytesMax
		l.OutboxBytesMax = max(l.OutboxBytesMax, 4*f.FrameBytesMax)
		l.ProposalsBytesMax = max(l.ProposalsBytesMax, 4*int64(l.ProposalBytesMax))
	}
	if f.SnapshotEvery > 0 {
		l.SnapshotEntries = uint64(f.SnapshotEvery)
	}
}

// ApplyToServer applies a zoo.cfg to the configuration of the server for ZooKeeper clients. The
// lenient argument is true if cairn's first release created the data directory. That release
// ignored the security settings and always used SHA-1 for digest authentication. For compatibility,
// the security settings then stay ignored, and SHA-1 digests remain valid.
func ApplyToServer(c *zkserver.Config, f *zoocfg.Config, lenient bool) {
	if lenient && f.Digest != crypto.SHA1 {
		c.DigestOlder = crypto.SHA1
	}
	applyLimits(&c.Limits, f)
	c.Limits.ConnectionsPerAddressMax = f.MaxClientConnections
	if f.MaxConnections > 0 {
		c.Limits.ConnectionsMax = min(c.Limits.ConnectionsMax, f.MaxConnections)
	}
	c.HandshakeTimeout, c.TickTime, c.OutstandingMax = f.HandshakeTimeout, f.TickTime, f.OutstandingMax
	c.LargeRequestThreshold, c.LargeRequestBytesMax = max(f.LargeRequestThreshold, 0), int64(f.LargeRequestBytesMax)
	c.ConnectionThrottle = zkserver.ConnectionThrottle(f.ConnectionThrottle)
	c.RequestThrottle = zkserver.RequestThrottle(f.RequestThrottle)
	c.Digest, c.DigestDisabled = f.Digest, f.DigestDisabled
	c.SuperDigest, c.EnsembleNames, c.EnforceAuthSchemes = f.SuperDigest, f.EnsembleNames, f.EnforceAuthSchemes
	if f.Security.Audit {
		c.Audit = processUser()
	}
	if s := &f.Security; !lenient {
		c.Security = zkserver.Security{
			SASL: s.SASL, X509: s.X509, SuperSubject: s.SuperSubject, Passwords: s.Passwords, SuperUsers: s.SuperUsers,
			AllowFailed: s.AllowFailed, Unified: s.TLS.Unified, FromAddress: s.TLS.FromAddress,
		}
		if s.Required {
			c.EnforceAuthSchemes = []string{jute.SchemeSASL}
		}
	}
	c.UpgradeSessions = f.UpgradeSessions
	c.LinearizableReads = c.LinearizableReads || f.LinearizableReads
	c.SkipACL, c.ReconfigEnabled = f.SkipACL, f.ReconfigEnabled
	a := &c.Admin
	a.Words, a.DataDir, a.DataLogDir, a.TickTime = f.FourLetterWords, f.DataDir, f.DataLogDir, f.TickTime
	a.MaxClientConnections, a.MinSessionTimeout, a.MaxSessionTimeout = f.MaxClientConnections, f.MinSessionTimeout, f.MaxSessionTimeout
	a.ClientAddress = f.ClientAddress
	a.ListenBacklog, a.ServerID, a.InitialConfiguration = f.ListenBacklog, max(f.ServerID, 0), f.Text
	a.InitLimit, a.SyncLimit, a.LocalSessions = f.InitLimit, f.SyncLimit, f.LocalSessions
	a.CommandURL = f.Admin.CommandURL
	a.Properties = map[string]string{}
	for key, value := range f.Properties {
		if k := strings.ToLower(key); !strings.Contains(k, "password") && !strings.Contains(k, "digest") {
			a.Properties[key] = value
		}
	}
}

// processUser returns the name of the user that runs the process, like Java's user.name.
func processUser() string {
	if u, err := osuser.Current(); err == nil && u.Username != "" {
		return u.Username
	}
	return strconv.Itoa(os.Getuid())
}

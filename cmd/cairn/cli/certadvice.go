package cli

import (
	"context"
	"strings"
	"sync/atomic"
)

// A Kafka or ZooKeeper port that also accepts passwords treats a client with an invalid certificate
// as unauthenticated, and just closes the connection. The only sign of the cause is the list of
// acceptable CAs in the TLS handshake. This file carries that sign to the command's error message.

type certificateNoteKey struct{}

// WithCertificateNote returns a context in which a TLS handshake can leave its certificateNote.
func WithCertificateNote(ctx context.Context) context.Context {
	return context.WithValue(ctx, certificateNoteKey{}, new(atomic.Bool))
}

// certificateNote returns a flag that is true if the command logs in by certificate, and a server
// has not listed that certificate's CA as acceptable.
func certificateNote(ctx context.Context) *atomic.Bool {
	if ctx != nil {
		if note, ok := ctx.Value(certificateNoteKey{}).(*atomic.Bool); ok {
			return note
		}
	}
	return new(atomic.Bool)
}

// certificateAdvice is like advice, for a command whose certificate is from the wrong CA.
func certificateAdvice(ctx context.Context, err error) string {
	if !certificateNote(ctx).Load() || strings.Contains(err.Error(), "`cairn user certificate") {
		return ""
	}
	return "The certificate in --cert is from a CA that the server does not accept. " +
		"If the cluster's CA was replaced, issue a new certificate with `cairn user certificate NAME`."
}

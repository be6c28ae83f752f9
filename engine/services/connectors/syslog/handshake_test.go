package syslog

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"testing"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

// slowLink delivers its first write, and holds back all later ones.
type slowLink struct {
	net.Conn
	used bool
}

func (l *slowLink) Write(b []byte) (int, error) {
	if l.used {
		return len(b), nil
	}
	l.used = true
	return l.Conn.Write(b)
}

func withCertificate(env *task.Env) {
	env.NodeCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
	}
}

func TestAnInterruptedHandshakeCountsAsAGap(t *testing.T) {
	for protocol, wantGap := range map[string]bool{tlsTCP: true, tlsRELP: false} {
		t.Run(protocol, func(t *testing.T) {
			r := start(t, map[string]string{"protocols": protocol}, withCertificate)
			sender := tls.Client(&slowLink{Conn: r.dial("tcp", "")}, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13})
			if _, err := io.WriteString(sender, "<12>first\n"); err != nil {
				t.Fatal(err)
			}
			r.stop()
			<-r.done
			if got := tasktest.Incidents(r.env); (got[codeInterrupted].Effect == task.Gap) != wantGap {
				t.Errorf("the incidents are %v", got)
			}
		})
	}
}

func TestAnInterruptedClientHelloLosesNothing(t *testing.T) {
	r := start(t, map[string]string{"protocols": "tls,tcp"}, withCertificate)
	r.dial("tcp", "\x16\x03")
	r.dial("tcp", "<12>accepted after it\n")
	r.next().done(nil)
	r.stop()
	<-r.done
	if got, counted := tasktest.Incidents(r.env)[codeInterrupted]; counted {
		t.Errorf("got %v", got)
	}
}

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const rightPassword = "correct-horse-staple"

// unauthenticated come to listeners with TLS: by hundreds, and none may get in.
func (s *suite) unauthenticated(ctx context.Context, dir string) error {
	keys := filepath.Join(dir, "keys")
	if err := writeKeys(keys); err != nil {
		return err
	}
	n, err := s.newNode(ctx, dir, `"ssl.client.auth" = "required"`, `"sasl.enabled.mechanisms" = "SCRAM-SHA-256,PLAIN"`,
		`"ssl.truststore.type" = "PEM"`, fmt.Sprintf(`"ssl.truststore.location" = %q`, filepath.Join(keys, trustFile)))
	if err != nil {
		return err
	}
	defer n.Kill()
	if err := n.user(ctx, "anna", rightPassword, ""); err != nil {
		return err
	}
	own, err := n.certificate(ctx, "anna")
	if err != nil {
		return err
	}
	good, err := keyOf(keys, goodFile)
	if err != nil {
		return err
	}
	for name, c := range map[string]tls.Certificate{"a certificate of the cluster's authority": own, "a certificate of the operator's authority": good} {
		s.outcome(name+" is taken", n.serves(c))
	}
	bad, err := showers(keys)
	if err != nil {
		return err
	}
	for _, one := range bad {
		s.outcome(one.name+" is refused", one.refused(n.certain))
	}

	client, err := n.client("anna", rightPassword)
	if err != nil {
		return err
	}
	defer client.Close()
	err = s.compare(ctx, client, []disturbance{
		crowd{Kind: halfOpen, Address: n.scram}.beside(strconv.Itoa(halfOpenCount) + " half-open handshakes"),
		crowd{Kind: passwords, Address: n.scram}.beside(strconv.Itoa(attempts) + " wrong passwords a second"),
		crowd{Kind: certificates, Address: n.certain, Keys: keys}.beside(strconv.Itoa(attempts) + " bad certificates a second"),
	})
	if err != nil {
		return err
	}
	s.outcome("most wrong passwords are not looked at", n.unheard())
	s.outcome("the log says why, and does not fill", n.explains())
	s.outcome("no password is in the log, the data, the metrics, a backup or the process list", n.hides(ctx, rightPassword, wrongPassword))
	return nil
}

// serves makes sure that a client with a certificate is served.
func (n *node) serves(c tls.Certificate) error {
	nc, err := tls.Dial("tcp", n.certain, &tls.Config{RootCAs: n.authority, Certificates: []tls.Certificate{c}})
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	_, err = request(nc, kmsg.NewPtrApiVersionsRequest())
	return err
}

// unheard makes sure that a hash was computed for a part of the wrong passwords only.
func (n *node) unheard() error {
	page, err := n.metrics()
	if err != nil {
		return err
	}
	of := func(result string) (count float64) {
		for line := range strings.Lines(page) {
			if text, ok := strings.CutPrefix(line, `cairn_kafka_logins_total{result="`+result+`"} `); ok {
				count, _ = strconv.ParseFloat(strings.TrimSpace(text), 64)
			}
		}
		return count
	}
	if received, not := of("refused"), of("unheard"); not < 3*received {
		return fmt.Errorf("%.0f were looked at, and %.0f were not", received, not)
	}
	return nil
}

const linesMax = 100 // of the log, after thousands of strangers

// explains looks for each reason in the log.
func (n *node) explains() error {
	text, err := os.ReadFile(n.log())
	if err != nil {
		return err
	}
	for _, reason := range []string{
		"not signed by a trusted CA", "has expired", "didn't provide a certificate", "unsupported versions", "wrong password for user", "too many recent failed logins", "connections are unauthenticated",
	} {
		if !regexp.MustCompile(reason).Match(text) {
			err = errors.Join(err, fmt.Errorf("it has no %q", reason))
		}
	}
	if lines := bytes.Count(text, []byte("\n")); lines > linesMax {
		err = errors.Join(err, fmt.Errorf("it has %d lines, at most %d", lines, linesMax))
	}
	return err
}

//go:build security

package security

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cairn/test/harness"
)

// rotateFiles are the files with which an application connects. Without a certificate, the
// application logs in with its password.
type rotateFiles struct{ ca, certificate string }

// rotateApp is an application that produces numbered records to its own topic and consumes them,
// with the Java client or with librdkafka (through kcat).
type rotateApp struct {
	c    *cluster
	name string // of its user and its topic
	java string // the Java class path; empty for librdkafka
	sent atomic.Int64
	// doomed means that the nodes should refuse the application. A Java producer then gives up early.
	doomed bool

	processes []*rotateProcess // the producer first
	endInput  func()

	mu   sync.Mutex // protects seen and next
	seen map[int64]bool
	next int64 // the running consumer has seen every record below this number
}

// rotateProcess is a running client program.
type rotateProcess struct {
	cmd   *exec.Cmd
	log   string // the file that receives its standard error
	ended chan struct{}
}

// rotateJava compiles the Java client program, and returns its class path.
func rotateJava(t *testing.T) string {
	const script = `need javac openjdk-17-jdk-headless; kafka_jars
		javac -proc:none -cp "$kafka_classpath" -d "$1" testdata/RotateClient.java`
	return harness.Download(t, script, "$1:$kafka_classpath", t.TempDir())
}

// commands returns the application's programs, with their settings written to a file.
func (a *rotateApp) commands(ctx context.Context, files rotateFiles) []*exec.Cmd {
	settings := []string{"bootstrap.servers=" + strings.Join(a.c.Brokers(), ","), "security.protocol=SSL"}
	if files.certificate == "" {
		settings = []string{settings[0], "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256"}
	}
	switch {
	case a.java != "" && files.certificate == "":
		settings = append(settings, fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", a.name, harness.Password))
	case a.java != "":
		settings = append(settings, "ssl.keystore.type=PEM", "ssl.keystore.location="+files.certificate)
	case files.certificate == "":
		settings = append(settings, "sasl.username="+a.name, "sasl.password="+harness.Password)
	default:
		settings = append(settings, "ssl.certificate.location="+files.certificate, "ssl.key.location="+files.certificate)
	}
	write := func(more ...string) string {
		return a.c.File(a.name+".properties", strings.Join(append(settings, more...), "\n")+"\n")
	}
	if a.java != "" {
		if a.doomed {
			settings = append(settings, "max.block.ms=8000")
		}
		file := write("ssl.truststore.type=PEM", "ssl.truststore.location="+files.ca)
		return []*exec.Cmd{exec.CommandContext(ctx, "java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", a.java, "RotateClient", file, a.name)}
	}
	// -E keeps kcat running while nodes restart. Fatal errors still appear in its log.
	file, group := write("ssl.ca.location="+files.ca), a.name+strconv.FormatInt(a.sent.Load(), 10)
	return []*exec.Cmd{
		exec.CommandContext(ctx, "kcat", "-F", file, "-E", "-P", "-t", a.name, "-X", "enable.idempotence=true"),
		exec.CommandContext(ctx, "kcat", "-F", file, "-E", "-u", "-X", "auto.offset.reset=earliest", "-G", group, a.name),
	}
}

// start runs the application, which then produces 200 records per second.
func (a *rotateApp) start(files rotateFiles) {
	t := a.c.t
	a.seen, a.next, a.processes = map[int64]bool{}, 0, nil
	commands := a.commands(t.Context(), files)
	input, err := commands[0].StdinPipe()
	harness.Must(t, err)
	for _, cmd := range commands {
		log, err := os.CreateTemp(a.c.Dir, a.name+"-*.log")
		harness.Must(t, err)
		harness.ShowLog(t, a.name, log.Name())
		cmd.Stderr = log
		records, err := cmd.StdoutPipe()
		harness.Must(t, err)
		harness.Must(t, cmd.Start())
		harness.Must(t, log.Close())
		p := &rotateProcess{cmd: cmd, log: log.Name(), ended: make(chan struct{})}
		a.processes = append(a.processes, p)
		go func() {
			a.consume(records)
			_ = cmd.Wait() // the result is in cmd.ProcessState
			close(p.ended)
		}()
	}
	feeding, cancel := context.WithCancel(t.Context())
	var feeder sync.WaitGroup
	feeder.Go(func() { a.feed(feeding, input) })
	a.endInput = func() { cancel(); feeder.Wait() }
}

func (a *rotateApp) feed(ctx context.Context, input io.WriteCloser) {
	defer input.Close()
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for ; ctx.Err() == nil; <-pace.C {
		if _, err := fmt.Fprintf(input, "%0100d\n", a.sent.Load()); err != nil {
			return // the program has ended, which check reports
		}
		a.sent.Add(1)
	}
}

func (a *rotateApp) consume(records io.Reader) {
	for lines := bufio.NewScanner(records); lines.Scan(); {
		if n, err := strconv.ParseInt(lines.Text(), 10, 64); err == nil {
			a.mu.Lock()
			for a.seen[n] = true; a.seen[a.next]; {
				a.next++
			}
			a.mu.Unlock()
		}
	}
}

// rotateFailure matches the log lines of a client that has failed or was refused.
var rotateFailure = regexp.MustCompile(`(?im)^.*(fatal|delivery failed|certificate|alert|authentication (error|fail)|exception).*$`)

// rotateInterrupted matches librdkafka's report of a connection that a stopping node closed during
// the SASL handshake. librdkafka calls that an authentication failure, and reconnects.
var rotateInterrupted = regexp.MustCompile(`(?m)^.*SASL .*: Local: Broker transport failure.*$`)

// rotateRefusal matches the log line of a client that cannot connect. A port that also accepts
// passwords ignores an invalid certificate, and then disconnects the client as unauthenticated.
var rotateRefusal = regexp.MustCompile(`(?m)^.*(SslAuthenticationException|TimeoutException|certificate verify failed|Disconnected).*$`)

// failures returns the lines of the programs' logs that report a failure.
func (a *rotateApp) failures() (lines []string) {
	for _, p := range a.processes {
		text, err := os.ReadFile(p.log)
		harness.Must(a.c.t, err)
		text = rotateInterrupted.ReplaceAll(text, nil)
		lines = append(lines, rotateFailure.FindAllString(string(text), 5)...)
	}
	return lines
}

// check waits until the application has produced further records, and has consumed every record
// from the first one on. It fails the test if a program has ended or has logged a failure.
func (a *rotateApp) check(stage string) {
	t := a.c.t
	t.Helper()
	goal := a.sent.Load() + 100
	harness.Eventually(t, stage+": "+a.name+" consumes its records", func() error {
		if lines := a.failures(); len(lines) > 0 {
			t.Fatalf("%s: %s: %s", stage, a.name, strings.Join(lines, "\n"))
		}
		for _, p := range a.processes {
			select {
			case <-p.ended:
				t.Fatalf("%s: %s has ended: %v", stage, a.name, p.cmd.ProcessState)
			default:
			}
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.next < goal {
			return fmt.Errorf("record %d is missing", a.next)
		}
		return nil
	})
}

// stop ends the application. The producer must deliver all of its records and exit with code 0.
func (a *rotateApp) stop() {
	t := a.c.t
	t.Helper()
	a.endInput()
	for i, p := range a.processes {
		if i > 0 {
			harness.Must(t, p.cmd.Process.Signal(syscall.SIGTERM))
		}
		select {
		case <-p.ended:
		case <-harness.Context(t).Done():
			t.Fatalf("%s does not stop", a.name)
		}
	}
	if state, lines := a.processes[0].cmd.ProcessState, a.failures(); !state.Success() || len(lines) > 0 {
		t.Fatalf("%s: %v\n%s", a.name, state, strings.Join(lines, "\n"))
	}
}

// refused starts the application, and requires that it fails without consuming a record.
func (a *rotateApp) refused(files rotateFiles, why string) {
	t := a.c.t
	t.Helper()
	a.doomed = true
	a.start(files)
	harness.Eventually(t, a.name+" fails with "+why, func() error {
		for _, p := range a.processes {
			if text, _ := os.ReadFile(p.log); rotateRefusal.Match(text) {
				t.Logf("%s with %s: %.200s", a.name, why, rotateRefusal.Find(text))
				return nil
			}
		}
		return errors.New("no refusal was logged")
	})
	for _, p := range a.processes {
		_ = p.cmd.Process.Kill() // it may have ended by itself
		<-p.ended
	}
	a.endInput()
	if len(a.seen) > 0 {
		t.Errorf("%s consumed %d records with %s", a.name, len(a.seen), why)
	}
}

// Java and librdkafka applications produce and consume throughout a rotation with an overlap, by
// password and by client certificate. The nodes are restarted in each stage, which forces full TLS
// handshakes. Afterwards, the clients can use neither an old certificate nor the old CA.
func TestRotateCAUnderLoad(t *testing.T) {
	classpath := rotateJava(t)
	c := rotateCluster(t, 3)
	oldCA := c.File("old-ca.pem", c.CLI("cluster", "ca"))
	apps := []*rotateApp{
		{c: c, name: "java-password", java: classpath}, {c: c, name: "java-mtls", java: classpath},
		{c: c, name: "librdkafka-password"}, {c: c, name: "librdkafka-mtls"},
	}
	certificate := func(a *rotateApp, generation string) string {
		if strings.HasSuffix(a.name, "password") {
			return ""
		}
		return rotateIssue(c, a.name, generation)
	}
	checkAll := func(stage string) {
		for _, a := range apps {
			a.check(stage)
		}
		t.Logf("%s: no failure and no missing record; %s has produced %d records", stage, apps[0].name, apps[0].sent.Load())
	}
	restartNodes := func(stage string) {
		for _, n := range c.Nodes {
			c.Stop(n)
			c.Start(n)
			harness.Eventually(t, "all replicas are in sync", func() error { return rotateInSync(c) })
		}
		checkAll(stage)
	}
	oldCertificates, newCertificates := map[*rotateApp]string{}, map[*rotateApp]string{}
	for _, a := range apps {
		c.CreateUser(a.name)
		c.CLI("topic", "create", a.name, "--partitions", "3")
		oldCertificates[a] = certificate(a, "old")
		a.start(rotateFiles{oldCA, oldCertificates[a]})
	}
	checkAll("before the rotation")

	bothCAs, newCA := filepath.Join(c.Dir, "both-cas.pem"), filepath.Join(c.Dir, "new-ca.pem")
	c.CLI("security", "rotate-ca", "--overlap", "--save-ca", bothCAs)
	restartNodes("overlap, with the old files")
	for _, a := range apps {
		newCertificates[a] = certificate(a, "new")
		a.stop()
		a.start(rotateFiles{bothCAs, newCertificates[a]})
	}
	checkAll("overlap, with the new files")

	c.CLI("security", "rotate-ca", "--finish", "--save-ca", newCA)
	checkAll("finished")
	restartNodes("finished, after new handshakes")
	for _, a := range apps {
		a.stop()
		a.start(rotateFiles{newCA, newCertificates[a]})
	}
	checkAll("finished, trusting only the new CA")

	for _, a := range apps {
		a.stop()
		if oldCertificates[a] != "" {
			a.refused(rotateFiles{bothCAs, oldCertificates[a]}, "a certificate signed with the old key")
		} else {
			a.refused(rotateFiles{ca: oldCA}, "only the old CA")
		}
	}
}

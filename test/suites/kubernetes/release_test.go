//go:build kubernetes

package kubernetes

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// release is a statefulSet on Kubernetes, in a namespace of its own.
type release struct {
	t         *testing.T
	namespace string
	replicas  int
	timeline  timeline       // the states of the pods, the logs of drained pods, and the emulator's load
	watchers  sync.WaitGroup // the goroutines that fill the timeline
}

func newRelease(t *testing.T, volumes int) *release {
	r := &release{t: t, namespace: newNamespace(t, volumes), replicas: 3}
	t.Cleanup(r.watchers.Wait)
	const state = `{.metadata.name} {.status.phase} ip={.status.podIP} started={.status.containerStatuses[*].started} ` +
		`ready={.status.containerStatuses[*].ready} deleting={.metadata.deletionGracePeriodSeconds}{"\n"}`
	r.follow(func(line string) { r.timeline.add("pod "+line, "") }, "get", "pods", "--watch", "-o", "jsonpath="+state)
	return r
}

// follow passes each line of kubectl's output to f, until kubectl or the test ends. It serves only to
// explain results, so a failure of kubectl does not fail the test.
func (r *release) follow(f func(line string), args ...string) {
	c := exec.CommandContext(r.t.Context(), "kubectl", append([]string{"-n", r.namespace}, args...)...)
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := c.StdoutPipe()
	must(r.t, err)
	must(r.t, c.Start())
	r.watchers.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			f(lines.Text())
		}
		_ = c.Wait()
	})
}

// watchCPU adds the CPU usage of a process to the timeline, until the test ends.
func (r *release) watchCPU(pid string) {
	const interval, ticksPerSecond = 3 * time.Second, 100
	r.watchers.Go(func() {
		last, since := 0, time.Now()
		for r.t.Context().Err() == nil {
			stat, _ := os.ReadFile(filepath.Join("/proc", pid, "stat"))
			var user, system int
			if fields := strings.Fields(string(stat)); len(fields) > 14 {
				_, _ = fmt.Sscan(fields[13]+" "+fields[14], &user, &system)
			}
			if last > 0 {
				r.timeline.add(fmt.Sprintf("emulator: uses %.1f of its 2 CPUs", float64(user+system-last)/ticksPerSecond/time.Since(since).Seconds()), "")
			}
			last, since = user+system, time.Now()
			time.Sleep(interval)
		}
	})
}

func (r *release) events(since time.Time) []event {
	logs, err := try("", "kubectl", "-n", r.namespace, "logs", "--prefix", "-l", "app.kubernetes.io/name=cairn", "--tail=-1", "--since-time", since.Format(time.RFC3339))
	if err != nil {
		r.t.Logf("some logs are missing: %.300s", err)
	}
	return append(r.timeline.all(), parseLogs(logs)...)
}

func (r *release) kubectl(args ...string) string {
	r.t.Helper()
	return run(r.t, append([]string{"kubectl", "-n", r.namespace}, args...)...)
}

func (r *release) helm(verb string, args ...string) {
	r.t.Helper()
	run(r.t, append([]string{"helm", "-n", r.namespace, verb, "cairn", chart, "--timeout", waitTimeout.String()}, args...)...)
}

// await waits until exactly the desired pods exist, and are up to date and ready.
func (r *release) await() {
	r.t.Helper()
	r.kubectl("rollout", "status", "statefulset/cairn", "--timeout", waitTimeout.String())
	for i := r.replicas; i < 5; i++ {
		r.kubectl("wait", "--for=delete", "--timeout", waitTimeout.String(), podName(i))
	}
	for i := range r.replicas {
		r.kubectl("wait", "--for=create", "--timeout", waitTimeout.String(), podName(i))
		r.kubectl("wait", "--for=condition=Ready", "--timeout", waitTimeout.String(), podName(i))
	}
}

func podName(ordinal int) string { return fmt.Sprintf("pod/cairn-%d", ordinal) }

func (r *release) upgrade() {
	r.helm("upgrade", "--reuse-values", "--set", "image.tag=next,external.enabled=true,external.host="+machine)
	r.await()
}

func (r *release) scale(replicas int) {
	for i := replicas; i < r.replicas; i++ { // a deleted pod has no log
		r.follow(func(line string) { r.timeline.insert(parseLogs(line)...) }, "logs", "--prefix", "--follow", "--since=1m", podName(i))
	}
	r.replicas = replicas
	r.helm("upgrade", "--reuse-values", "--set", fmt.Sprint("replicas=", replicas))
	r.await()
}

func (r *release) deletePods(ordinals ...int) {
	args := []string{"delete"}
	for _, i := range ordinals {
		args = append(args, podName(i))
	}
	r.kubectl(args...)
	r.await()
}

func (r *release) loseVolume(ordinal int) {
	exists := ordinal < r.replicas
	// A claim is deleted only after its pod.
	r.kubectl("delete", fmt.Sprint("persistentvolumeclaim/data-cairn-", ordinal), fmt.Sprint("--wait=", !exists))
	if exists {
		r.deletePods(ordinal)
	}
}

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/platform/identity"
	"cairn/test/nodes/boxes"
)

// What the manifests say, as far as it matters to a container.
type (
	manifest struct {
		Kind     string
		Metadata struct{ Name string }
		Spec     struct {
			Replicas    int
			ServiceName string
			Template    struct{ Spec podSpec }
		}
	}
	podSpec struct {
		TerminationGracePeriodSeconds int
		SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers                    []container
	}
	container struct {
		Env []struct {
			Name, Value string
			ValueFrom   struct{ FieldRef struct{ FieldPath string } }
		}
		Ports []struct {
			Name          string
			ContainerPort int
		}
		StartupProbe, ReadinessProbe, LivenessProbe probe
		Resources                                   struct{ Limits struct{ Memory string } }
		VolumeMounts                                []struct{ MountPath string }
	}
	probe struct {
		HTTPGet                                         struct{ Path, Port string }
		PeriodSeconds, TimeoutSeconds, FailureThreshold int
	}
)

const namespace = "default"

// pods runs a StatefulSet's pods from the image's file system, each in a network namespace.
type pods struct {
	dir     string
	set     manifest
	network *boxes.Network
	address []string // of each pod; it has another one after a restart
	process []*exec.Cmd
	ended   []chan struct{}
}

// kubernetes runs the manifests' containers with runc, and asks their probes as the kubelet does.
func (s *suite) kubernetes(ctx context.Context) (err error) {
	p := &pods{dir: filepath.Join(s.dir, "kubernetes")}
	if err := p.read(s.manifests); err != nil {
		return err
	}
	if err := os.Mkdir(p.dir, 0o755); err != nil {
		return err
	}
	if _, err := run("umoci", "unpack", "--image", filepath.Join(s.packages, "image")+":latest", filepath.Join(p.dir, "image")); err != nil {
		return err
	}
	if err := p.writeSecret(); err != nil {
		return err
	}
	if p.network, err = boxes.NewNetwork(0); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	if p.set.Spec.Replicas != boxes.Count {
		return fmt.Errorf("the manifest has %d replicas, and the network is for %d", p.set.Spec.Replicas, boxes.Count)
	}
	for pod := range boxes.Count {
		p.address = append(p.address, p.network.ClientAddress(pod+1))
		// A pod has one address.
		if _, err := run("ip", "-n", p.network.Namespace(pod+1), "link", "del", "ep"); err != nil {
			return err
		}
	}
	p.process, p.ended = make([]*exec.Cmd, boxes.Count), make([]chan struct{}, boxes.Count)
	for pod := range boxes.Count {
		if err := errors.Join(p.volume(pod), p.start(pod)); err != nil {
			return err
		}
	}
	for pod := range boxes.Count {
		if err := p.ready(ctx, pod); err != nil {
			return err
		}
	}
	if err := p.round(s.round, "-keep", "kept"); err != nil {
		return err
	}
	// A pod that is moved has another address and the same data.
	const moved = 1
	if err := p.stop(moved); err != nil {
		return err
	}
	was := p.address[moved]
	p.address[moved] = was[:strings.LastIndex(was, ".")] + ".77"
	for _, change := range [][]string{{"del", was}, {"add", p.address[moved]}} {
		if _, err := run("ip", "-n", p.network.Namespace(moved+1), "addr", change[0], change[1]+"/24", "dev", "ec"); err != nil {
			return err
		}
	}
	if err := errors.Join(p.start(moved), p.ready(ctx, moved)); err != nil {
		return err
	}
	for pod := range boxes.Count { // whichever the service leads to
		if err := p.service(pod); err != nil {
			return err
		}
		if err := errors.Join(p.round(s.round, "-find", "kept"), p.round(s.round)); err != nil {
			return fmt.Errorf("by pod %d: %w", pod, err)
		}
	}
	return nil
}

// read finds the StatefulSet among the manifests, which are JSON: one a line.
func (p *pods) read(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for lines := json.NewDecoder(f); ; {
		var m manifest
		if err := lines.Decode(&m); err != nil {
			return fmt.Errorf("the manifests have no StatefulSet: %w", err)
		}
		if m.Kind == "StatefulSet" {
			p.set = m
			return nil
		}
	}
}

func (p *pods) name(pod int) string { return fmt.Sprintf("%s-%d", p.set.Metadata.Name, pod) }

func (p *pods) container() container { return p.set.Spec.Template.Spec.Containers[0] }

// volume makes a pod's disk: new, and given to the pod's group as the kubelet does.
func (p *pods) volume(pod int) error {
	group := p.set.Spec.Template.Spec.SecurityContext.FSGroup
	for _, name := range []string{"", "lost+found"} {
		dir := filepath.Join(p.dir, p.name(pod)+".data", name)
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chown(dir, 0, group), os.Chmod(dir, os.ModeSetgid|0o775)); err != nil {
			return err
		}
	}
	return nil
}

// writeSecret makes the volume of the Secret that the manifests ask their user to create.
func (p *pods) writeSecret() error {
	secret, err := identity.NewSecret(rand.Reader)
	if err != nil {
		return err
	}
	dir := filepath.Join(p.dir, "secret")
	return errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, "join-secret"), []byte(secret.Text()), 0o644))
}

// service writes the names that the cluster's DNS has, with the service leading to one of the pods.
func (p *pods) service(to int) error {
	var hosts strings.Builder
	fmt.Fprintf(&hosts, "127.0.0.1 localhost\n%s %s\n", p.address[to], p.set.Metadata.Name)
	for pod, address := range p.address {
		name := p.name(pod) + "." + p.set.Spec.ServiceName
		fmt.Fprintf(&hosts, "%s %s %s.%s.svc\n", address, name, name, namespace)
	}
	return os.WriteFile(p.hosts(), []byte(hosts.String()), 0o644)
}

func (p *pods) hosts() string { return filepath.Join(p.dir, "hosts") }

// environment is the container's own, with the fields and earlier variables that it names.
func (p *pods) environment(pod int) []string {
	fields := map[string]string{"metadata.name": p.name(pod), "metadata.namespace": namespace}
	var pairs, env []string
	for _, v := range p.container().Env {
		value := v.Value
		if path := v.ValueFrom.FieldRef.FieldPath; path != "" {
			value = fields[path]
		}
		if v.Name == "CAIRN_ANONYMOUS" {
			value = "true" // the test's client does not log in
		}
		value = strings.NewReplacer(pairs...).Replace(value)
		pairs = append(pairs, "$("+v.Name+")", value)
		env = append(env, v.Name+"="+value)
	}
	return env
}

// start runs a pod's container as the manifest wants it: its user, no capability, a root that is only read.
func (p *pods) start(pod int) error {
	if err := p.service(0); err != nil {
		return err
	}
	var bundle map[string]any
	b, err := os.ReadFile(filepath.Join(p.dir, "image/config.json"))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &bundle); err != nil {
		return err
	}
	who := p.set.Spec.Template.Spec.SecurityContext
	process := bundle["process"].(map[string]any)
	image, _ := process["env"].([]any)
	for _, v := range p.environment(pod) {
		image = append(image, v)
	}
	process["env"] = image
	process["terminal"] = false
	process["noNewPrivileges"] = true
	process["capabilities"] = map[string]any{}
	process["user"] = map[string]any{"uid": who.RunAsUser, "gid": who.RunAsGroup, "additionalGids": []int{who.FSGroup}}
	bundle["hostname"] = p.name(pod)
	bundle["root"] = map[string]any{"path": filepath.Join(p.dir, "image/rootfs"), "readonly": true}
	mounts, _ := bundle["mounts"].([]any)
	mounts = slices.DeleteFunc(mounts, func(m any) bool {
		to := m.(map[string]any)["destination"]
		return to == "/etc/resolv.conf" || to == "/sys/fs/cgroup"
	})
	bind := func(from, to, mode string) {
		mounts = append(mounts, map[string]any{"destination": to, "type": "bind", "source": from, "options": []string{"bind", mode}})
	}
	bind(p.hosts(), "/etc/hosts", "ro")
	bind(filepath.Join(p.dir, p.name(pod)+".data"), p.container().VolumeMounts[0].MountPath, "rw")
	bind(filepath.Join(p.dir, "secret"), p.container().VolumeMounts[1].MountPath, "ro")
	bundle["mounts"] = mounts
	memory, err := bytesOf(p.container().Resources.Limits.Memory)
	if err != nil {
		return err
	}
	group, _, _ := strings.Cut(strings.TrimSpace(os.Getenv("CAIRN_GROUPS")), " ")
	bundle["linux"] = map[string]any{
		"cgroupsPath": "/" + filepath.Base(group) + "/" + p.name(pod),
		"resources":   map[string]any{"memory": map[string]int{"limit": memory}},
		"namespaces": []map[string]string{
			{"type": "pid"}, {"type": "ipc"}, {"type": "uts"}, {"type": "mount"},
			{"type": "network", "path": "/run/netns/" + p.network.Namespace(pod+1)},
		},
	}
	dir := filepath.Join(p.dir, p.name(pod))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if b, err = json.Marshal(bundle); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "config.json"), b, 0o644); err != nil {
		return err
	}
	log, err := os.OpenFile(p.log(pod), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	args := p.runc("run", "--bundle", dir, p.name(pod))
	c := exec.Command(args[0], args[1:]...)
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() { _ = c.Wait(); close(ended) }()
	p.process[pod], p.ended[pod] = c, ended
	return nil
}

func (p *pods) log(pod int) string { return filepath.Join(p.dir, p.name(pod)+".log") }

func (p *pods) runc(args ...string) []string {
	return append([]string{"runc", "--root", filepath.Join(p.dir, "runc")}, args...)
}

// bytesOf reads a quantity of memory as the manifest has it.
func bytesOf(quantity string) (int, error) {
	n, err := strconv.Atoi(strings.TrimSuffix(quantity, "Mi"))
	return n << 20, err
}

// ready waits for the pod's probes, each in the time that it has in the manifest.
func (p *pods) ready(ctx context.Context, pod int) error {
	c := p.container()
	// The kubelet waits for the readiness probe for ever. It takes no longer here than a start may.
	readiness := c.ReadinessProbe
	readiness.FailureThreshold = int(serveMax/time.Second) / readiness.PeriodSeconds
	for _, probe := range []probe{c.StartupProbe, readiness, c.LivenessProbe} {
		if err := p.request(ctx, pod, probe); err != nil {
			reported, _ := os.ReadFile(p.log(pod))
			return fmt.Errorf("%s, %s: %w\n%s", p.name(pod), probe.HTTPGet.Path, err, reported)
		}
	}
	return nil
}

func (p *pods) request(ctx context.Context, pod int, probe probe) (err error) {
	port := 0
	for _, named := range p.container().Ports {
		if named.Name == probe.HTTPGet.Port {
			port = named.ContainerPort
		}
	}
	client := http.Client{Timeout: time.Duration(max(probe.TimeoutSeconds, 1)) * time.Second}
	ticks := time.NewTicker(time.Duration(probe.PeriodSeconds) * time.Second)
	defer ticks.Stop()
	for range probe.FailureThreshold {
		var response *http.Response
		if response, err = client.Get(fmt.Sprintf("http://%s:%d%s", p.address[pod], port, probe.HTTPGet.Path)); err == nil {
			response.Body.Close()
			if response.StatusCode/100 == 2 {
				return nil
			}
			err = errors.New(response.Status)
		}
		select {
		case <-p.ended[pod]:
			return errors.New("the container has ended")
		case <-ctx.Done():
			return ctx.Err()
		case <-ticks.C:
		}
	}
	return err
}

// round is a client in the cluster: it knows the service's name.
func (p *pods) round(program string, options ...string) error {
	name := p.set.Metadata.Name
	args := append([]string{program, "-kafka", name + ":9092", "-zookeeper", name + ":2181"}, options...)
	_, err := run(append([]string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, p.hosts()}, args...)...)
	return err
}

// stop ends a pod as the kubelet does, which kills it when its time is over.
func (p *pods) stop(pod int) error {
	if _, err := run(p.runc("kill", p.name(pod), "TERM")...); err != nil {
		return err
	}
	select {
	case <-p.ended[pod]:
		return nil
	case <-time.After(time.Duration(p.set.Spec.Template.Spec.TerminationGracePeriodSeconds) * time.Second):
		return fmt.Errorf("%s does not stop in its time", p.name(pod))
	}
}

// close ends what still runs.
func (p *pods) close() error {
	for pod, process := range p.process {
		if process == nil {
			continue
		}
		_, _ = run(p.runc("delete", "--force", p.name(pod))...)
		<-p.ended[pod]
	}
	return p.network.Close()
}

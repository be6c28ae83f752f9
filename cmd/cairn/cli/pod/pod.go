// Package pod has what cairn needs to know about the Kubernetes pod that it runs in: the pod's name,
// and whether its StatefulSet has been scaled down. It starts no goroutine, and changes nothing in
// Kubernetes.
package pod

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/backoff"
)

// ServiceAccountDir is where the kubelet mounts a pod's credentials.
const ServiceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

const (
	requestTimeout   = 30 * time.Second
	retryInterval    = time.Second
	responseBytesMax = 1 << 20
)

// Name returns the host name of the pod, or "" outside Kubernetes.
func Name() string {
	if os.Getenv("KUBERNETES_SERVICE_HOST") == "" {
		return ""
	}
	name, _ := os.Hostname() // empty on error
	name, _, _ = strings.Cut(name, ".")
	return name
}

// APIServer returns the address of the Kubernetes API server, as the kubelet tells it to a pod.
func APIServer() (string, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return "", errors.New("this command works only in a Kubernetes pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	return net.JoinHostPort(host, port), nil
}

// ScaledDown reports whether the StatefulSet of the named pod no longer includes that pod. It
// returns false for a StatefulSet that is deleted or scaled to zero, because that stops the whole
// cluster. It retries temporary failures until the context ends.
func ScaledDown(ctx context.Context, apiServer, accountDir, name string) (bool, error) {
	dash := strings.LastIndexByte(name, '-')
	ordinal, err := strconv.ParseUint(name[dash+1:], 10, 31)
	if dash < 1 || err != nil {
		return false, fmt.Errorf("%q is not the name of a StatefulSet's pod, such as cairn-0", name)
	}
	client, request, err := scaleRequest(ctx, apiServer, accountDir, name[:dash])
	if err != nil {
		return false, err
	}
	defer client.CloseIdleConnections()
	for {
		replicas, temporary, err := readReplicas(client, request)
		if err == nil {
			return replicas > 0 && ordinal >= replicas, nil
		}
		if !temporary || !backoff.Sleep(ctx, retryInterval) {
			return false, fmt.Errorf("read the scale of StatefulSet %s: %w", name[:dash], err)
		}
	}
}

// scaleRequest prepares the request for a StatefulSet's scale subresource.
func scaleRequest(ctx context.Context, apiServer, accountDir, statefulSet string) (*http.Client, *http.Request, error) {
	files := map[string]string{}
	for _, name := range []string{"ca.crt", "namespace", "token"} {
		b, err := os.ReadFile(filepath.Join(accountDir, name))
		if err != nil {
			return nil, nil, fmt.Errorf("read the pod's service account: %w", err)
		}
		files[name] = strings.TrimSpace(string(b))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(files["ca.crt"])) {
		return nil, nil, fmt.Errorf("%s has no PEM certificate", filepath.Join(accountDir, "ca.crt"))
	}
	at := url.URL{Scheme: "https", Host: apiServer, Path: "/apis/apps/v1/namespaces/" + files["namespace"] + "/statefulsets/" + statefulSet + "/scale"}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Authorization", "Bearer "+files["token"])
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	return &http.Client{Transport: transport, Timeout: requestTimeout}, request, nil
}

// readReplicas returns the desired number of replicas, which is 0 for a deleted StatefulSet.
func readReplicas(client *http.Client, request *http.Request) (replicas uint64, temporary bool, err error) {
	response, err := client.Do(request)
	if err != nil {
		return 0, true, err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	switch code := response.StatusCode; {
	case code == http.StatusNotFound:
		return 0, false, nil
	case code != http.StatusOK:
		temporary = code == http.StatusTooManyRequests || code >= http.StatusInternalServerError
		return 0, temporary, fmt.Errorf("the API server responded with status %s", response.Status)
	}
	var scale struct {
		Spec struct {
			Replicas uint64 `json:"replicas"`
		} `json:"spec"`
	}
	err = json.NewDecoder(io.LimitReader(response.Body, responseBytesMax)).Decode(&scale)
	return scale.Spec.Replicas, true, err
}

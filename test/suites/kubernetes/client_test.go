//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const requestTimeout = 10 * time.Second

// access is what a client needs to use a cluster. Without a CA, it uses neither TLS nor a password.
type access struct {
	kafka, http  string
	ca, password string
}

func (a access) tls() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(a.ca))
	return &tls.Config{RootCAs: roots}
}

// client returns a Kafka client that notices a new leader quickly, so that a stall is the cluster's.
func (a access) client(t *testing.T, more ...kgo.Opt) *kgo.Client {
	options := []kgo.Opt{
		kgo.SeedBrokers(a.kafka), kgo.MetadataMinAge(250 * time.Millisecond), kgo.DialTimeout(3 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
	}
	if a.ca != "" {
		options = append(options, kgo.DialTLSConfig(a.tls()), kgo.SASL(scram.Auth{User: "admin", Pass: a.password}.AsSha256Mechanism()))
	}
	c, err := kgo.NewClient(append(options, more...)...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// get returns the status and the body of an HTTP response. It authenticates if the URL is HTTPS.
func (a access) get(url string) (status int, body []byte, err error) {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return 0, nil, err
	}
	if request.URL.Scheme == "https" {
		request.SetBasicAuth("admin", a.password)
	}
	client := http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: a.tls(), DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

// probe returns an error unless a URL responds with status 200.
func probe(url string) error {
	status, body, err := access{}.get(url)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s: status %d: %s", url, status, body)
	}
	return err
}

// checkMembers returns an error unless the ensemble has exactly n members, which all vote and are online.
func (a access) checkMembers(n int) error {
	_, body, err := a.get("https://" + a.http + "/cluster")
	if err != nil {
		return err
	}
	var cluster struct {
		Members []struct {
			State string
			Alive bool
		}
	}
	err = json.Unmarshal(body, &cluster)
	voters, members := 0, 0
	for _, m := range cluster.Members {
		if m.State != "leaving" {
			members++
		}
		if m.Alive && (m.State == "leader" || m.State == "follower") {
			voters++
		}
	}
	if err != nil || members != n || voters != n {
		return fmt.Errorf("want %d members that vote and are online: %s", n, body)
	}
	return nil
}

// metadata requests the state of the test's topic, bypassing the client's cache.
func metadata(ctx context.Context, c *kgo.Client) (brokers []kmsg.MetadataResponseBroker, all []kmsg.MetadataResponseTopicPartition, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(topic)}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != partitions {
		return nil, nil, fmt.Errorf("incomplete metadata: %+v", response.Topics)
	}
	return response.Brokers, response.Topics[0].Partitions, nil
}

// checkReplicas returns an error unless there are n brokers, and each partition has three replicas
// that are in sync. If spread is set, each broker must have a replica.
func checkReplicas(ctx context.Context, c *kgo.Client, n int, spread bool) error {
	brokers, all, err := metadata(ctx, c)
	if err != nil {
		return err
	}
	if len(brokers) != n {
		return fmt.Errorf("%d brokers, want %d", len(brokers), n)
	}
	holders, err := holdersOf(all)
	if err == nil && spread && len(holders) != n {
		err = fmt.Errorf("only brokers %v have replicas", holders)
	}
	return err
}

// checkHolders returns an error unless all replicas are in sync, and are on exactly n brokers.
func checkHolders(ctx context.Context, c *kgo.Client, n int) error {
	_, all, err := metadata(ctx, c)
	if err != nil {
		return err
	}
	holders, err := holdersOf(all)
	if err == nil && len(holders) != n {
		err = fmt.Errorf("brokers %v have replicas", holders)
	}
	return err
}

// holdersOf returns the brokers that have replicas, or an error unless each partition has three
// replicas that are in sync.
func holdersOf(all []kmsg.MetadataResponseTopicPartition) (holders []int32, err error) {
	for _, p := range all {
		if len(p.Replicas) != 3 || len(p.ISR) != 3 || p.Leader < 0 {
			return nil, fmt.Errorf("partition %d has leader %d, replicas %v and ISR %v", p.Partition, p.Leader, p.Replicas, p.ISR)
		}
		holders = append(holders, p.Replicas...)
	}
	slices.Sort(holders)
	return slices.Compact(holders), nil
}

// checkExternal fails the test unless the brokers advertise only external addresses, and a client can
// write to every partition.
func (a access) checkExternal(t *testing.T, external func(kmsg.MetadataResponseBroker) bool) {
	t.Helper()
	c := a.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(waitTimeout))
	eventually(t, "a client outside Kubernetes", func() error {
		brokers, _, err := metadata(t.Context(), c)
		for _, b := range brokers {
			if !external(b) {
				t.Fatalf("broker %d advertises %s:%d", b.NodeID, b.Host, b.Port)
			}
		}
		return err
	})
	for p := range int32(partitions) {
		must(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: p}).FirstErr())
	}
}

// checkClosed fails the test if the cluster serves a client without credentials.
func (a access) checkClosed(t *testing.T) {
	t.Helper()
	wrong := a
	wrong.password = "a wrong password"
	for name, other := range map[string]access{"without TLS": {kafka: a.kafka}, "with a wrong password": wrong} {
		ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
		c := other.client(t, kgo.RequestRetries(0))
		if _, err := kadm.NewClient(c).ListTopics(ctx); err == nil {
			t.Errorf("Kafka serves a client %s", name)
		}
		c.Close()
		cancel()
	}
	eventually(t, "the security policy", func() error {
		_, body, err := a.get("https://" + a.http + "/security")
		var status struct {
			Policy struct{ Authentication, TLS, ACLs string }
		}
		if err = errors.Join(err, json.Unmarshal(body, &status)); err != nil {
			return err
		}
		if p := status.Policy; p.Authentication != "required" || p.TLS != "required" || p.ACLs != "required" {
			t.Errorf("the security policy is incomplete: %s", body)
		}
		return nil
	})
	if err := probe("http://" + a.http + "/cluster"); err == nil {
		t.Error("HTTP serves a client without a password")
	}
}

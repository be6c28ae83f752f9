package uplink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/plural"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// checkedTopicsMax bounds the time of a test on a slow link.
const checkedTopicsMax = 20

// test checks the connection, the login and the permissions, and changes nothing.
func test(ctx context.Context, env *task.Env, d direction) []task.Check {
	c := env.Config
	connect := task.Check{Name: "connect to " + c.String("bootstrap.servers")}
	local, remote, err := clients(env)
	if err == nil {
		defer local.Close()
		defer remote.Close()
		_, err = remote.Metadata(ctx, []string{})
	}
	if want := c.String("remote.cluster.id"); err == nil && want != "" && want != remote.Cluster() {
		err = fmt.Errorf("the cluster ID is %s, but remote.cluster.id is %s", remote.Cluster(), want)
	}
	if connect.Err = err; err != nil {
		return []task.Check{connect}
	}
	if connect.Note = "cluster " + remote.Cluster(); remote.Cluster() == env.ClusterID {
		connect.Note += ", which is this cluster or a copy of its disk"
	}
	checks := []task.Check{connect, checkBrokers(ctx, remote)}
	source, target := local, &delivery.Cluster{Client: remote, Idempotent: c.Bool("enable.idempotence")}
	if d == down {
		source, target.Client = remote, local
	}
	sel, err := newSelection(c)
	var topics map[string]*kafkaclient.Topic
	if err == nil {
		topics, err = sel.list(ctx, source)
	}
	if checks = append(checks, task.Check{Name: "list the source's topics", Err: err, Note: plural.Count(len(topics), "topic") + " selected"}); err != nil {
		return checks
	}
	for _, name := range slices.Sorted(maps.Keys(topics))[:min(len(topics), checkedTopicsMax)] {
		write := checkTarget(ctx, c, source, target, topics[name])
		if remote.Cluster() == env.ClusterID && targetName(c, name) == name {
			write.Err, write.Note = errOwnTopic, ""
		}
		checks = append(checks, checkSource(ctx, source, name), write)
	}
	checks = append(checks, checkRegistry(ctx, env, d, slices.Sorted(maps.Keys(topics)))...)
	if d == up {
		checks = append(checks, checkTime(ctx, env, remote))
	}
	producer := task.Check{Name: "get a producer ID", Note: "delivery is exactly once"}
	if _, producer.Err = target.NewProducer(ctx); producer.Err != nil {
		producer.Note = ""
	} else if !target.Idempotent {
		producer.Note = "delivery is at least once, without an idempotent producer"
	}
	return append(checks, producer)
}

func checkBrokers(ctx context.Context, remote *kafkaclient.Client) task.Check {
	brokers := remote.Brokers()
	check := task.Check{Name: "connect to the advertised addresses", Note: plural.Count(len(brokers), "broker")}
	for _, id := range brokers[:min(len(brokers), checkedTopicsMax)] {
		if _, err := kafkaclient.Request[*kmsg.ApiVersionsResponse](ctx, remote, id, kmsg.NewPtrApiVersionsRequest()); err != nil {
			return task.Check{Name: check.Name, Err: fmt.Errorf("broker %d: %w; check its advertised.listeners", id, err)}
		}
	}
	return check
}

// checkTime never fails, because the link works without the target's time.
func checkTime(ctx context.Context, env *task.Env, target *kafkaclient.Client) task.Check {
	check := task.Check{Name: "compare the clocks", Note: "the target does not tell its time, so the connector cannot notice that this site's time is behind"}
	milli, err := targetTime(ctx, target)
	switch k := newSkew(env.Clock.Now(), milli); {
	case k.large():
		check.Note = k.advice("correct the target's clock")
	case k.known:
		check.Note = k.String()
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		check.Note += "; grant Describe on the cluster"
	}
	return check
}

// denied reports whether the metadata says that an operation is not allowed.
func denied(t *kafkaclient.Topic, operation kmsg.ACLOperation) bool {
	return t.Operations >= 0 && t.Operations&(1<<operation) == 0
}

func checkSource(ctx context.Context, source *kafkaclient.Client, name string) task.Check {
	check := task.Check{Name: "read topic " + name}
	topics, err := source.Metadata(ctx, []string{name})
	switch t := topics[name]; {
	case err != nil:
		check.Err = err
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
		check.Note = "it does not exist yet"
	case errors.Is(t.Err, kerr.TopicAuthorizationFailed), t.Err == nil && denied(t, kmsg.ACLOperationRead):
		check.Err = errors.New("the user lacks the permission Read")
	default:
		check.Err, check.Note = t.Err, plural.Count(len(t.Leaders), "partition")
	}
	return check
}

func checkTarget(ctx context.Context, c settings.Config, source *kafkaclient.Client, target *delivery.Cluster, from *kafkaclient.Topic) task.Check {
	name := targetName(c, from.Name)
	check := task.Check{Name: "write to topic " + name}
	err := target.Describe(ctx, []string{name})
	switch t := target.Topic(name); {
	case err != nil:
		check.Err = err
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition) && !c.Bool("create.topics"):
		check.Err = errors.New("it does not exist, and create.topics is false")
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
		settings, _ := topicSettings(ctx, source, from.Name) // checkSource reports a missing topic
		p := delivery.Proposal{Name: name, Partitions: int32(max(len(from.Leaders), 1)), Settings: alternatives(settings), ValidateOnly: true}
		a, err := target.Negotiate(ctx, p)
		if check.Err = err; err == nil {
			check.Note = strings.TrimSpace("it will be created " + concessions(p, a))
		}
	case errors.Is(t.Err, kerr.TopicAuthorizationFailed), t.Err == nil && denied(t, kmsg.ACLOperationWrite):
		check.Err = errors.New("the user lacks the permission Write")
	case t.Err == nil && denied(t, kmsg.ACLOperationRead):
		check.Note = "without Read, a batch may arrive twice if the topic is shared and the target has forgotten the producer"
	default:
		check.Err, check.Note = t.Err, plural.Count(len(t.Leaders), "partition")
	}
	return check
}

package transform

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/backoff"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
)

// ErrDenied matches the errors that report a missing right.
var ErrDenied = errors.New("not authorized")

// The formats of refusals that a planned transform also gets.
const (
	deniedServer   = "only admins can name an inference server, and user %q is not one"
	deniedTopic    = "user %q needs an ACL that allows it to %s topic %s"
	deniedCreation = "topic %s does not exist, and user %q may not create it"
)

// marked is an error that also matches one of the package's sentinels.
type marked struct {
	error
	sentinel error
}

func (m marked) Unwrap() []error { return []error{m.error, m.sentinel} }

func denied(setting, format string, args ...any) error {
	return marked{settings.Invalid(setting, format, args...), ErrDenied}
}

// Creator is the principal as which a transform runs. The zero value has full access.
type Creator struct {
	// User is the name of a cluster user. ID is auth.User.ID, or "" to accept any user of that
	// name.
	User, ID string
	// Address, Certified and Proxied are those of the request that has defined the transform.
	Address            netip.Addr
	Certified, Proxied bool
}

func creatorIn(c settings.Config) Creator {
	address, _ := netip.ParseAddr(c.String(addressSetting)) // an absent address is the unknown one
	return Creator{c.String(userSetting), c.String(CreatorIDSetting), address, c.Bool(certifiedSetting), c.Bool(proxiedSetting)}
}

// CreatorIn returns the user and the ID in a transform's stored settings.
func CreatorIn(settings map[string]string) Creator {
	return Creator{User: settings[userSetting], ID: settings[CreatorIDSetting]}
}

// Settings returns the changes that make c the creator of a transform. A nil value removes its setting.
func (c Creator) Settings() map[string]*string {
	settings := map[string]*string{userSetting: nil, CreatorIDSetting: nil, addressSetting: nil, certifiedSetting: nil, proxiedSetting: nil}
	if c.User != "" {
		settings[userSetting], settings[CreatorIDSetting] = &c.User, &c.ID
		settings[certifiedSetting], settings[proxiedSetting] = new(strconv.FormatBool(c.Certified)), new(strconv.FormatBool(c.Proxied))
		if c.Address.IsValid() {
			settings[addressSetting] = new(c.Address.String())
		}
	}
	return settings
}

// Caller is the client of a request.
type Caller struct {
	Creator
	// Admin callers manage all transforms and models.
	Admin bool
	// Viewer callers see the status of all transforms and models, and change nothing.
	Viewer bool
	// local is set for a viewer without a login on the node's machine, in a cluster without users.
	local bool
}

// MayRunSteps reports whether the caller may run steps on the records that it can read, as a
// preview and a search do.
func (c *Caller) MayRunSteps() bool { return c.Admin || c.User != "" || c.local }

// Owns reports whether the caller may read and change something that belongs to the owner.
func (c *Caller) Owns(owner Creator) bool {
	return c.Admin || !c.Viewer && c.User != "" && c.User == owner.User && (owner.ID == "" || owner.ID == c.ID)
}

// CallerOf returns the caller for an authenticated principal. Until the cluster has users, an
// operator of the node's machine is an admin, and any other client is a viewer, as for connectors.
func (n *Node) CallerOf(p *policy.Principal, role auth.Role, isOperator func() bool) Caller {
	if p.User == nil {
		local := p.Local() && !n.deps.Users.Any()
		if p.Owner || (local && isOperator()) {
			return Caller{Admin: true}
		}
		return Caller{Creator: Creator{Address: p.Address, Proxied: p.Proxied}, Viewer: true, local: local}
	}
	user, exists := n.deps.Users.Find(p.User.Name)
	if !exists || !p.User.IsUser() {
		return Caller{}
	}
	return Caller{Creator: Creator{user.Name, user.ID(), p.Address, p.Certified, p.Proxied}, Admin: role == auth.Admin, Viewer: role == auth.Viewer}
}

// Enroll prepares the caller to own something, or refuses that. It gives the user an ID if necessary.
func (n *Node) Enroll(ctx context.Context, c *Caller) error {
	switch {
	case c.Viewer && c.User != "":
		return fmt.Errorf("%w: a viewer cannot change transforms or models", ErrDenied)
	case c.User == "" && !c.Admin:
		return fmt.Errorf("%w: log in as a user of the cluster; until it has users, run the command on a node's machine "+
			"as root, as the node's user or as a member of the group cairn", ErrDenied)
	case c.User == "" || c.ID != "":
		return nil
	}
	return n.deps.Users.Alter(ctx, c.User, func(u auth.User) (auth.User, error) {
		if !u.Exists() {
			return u, host.ErrRevoked
		}
		if u.ID() == "" {
			u = u.WithID(rand.Text())
		}
		c.ID = u.ID()
		return u, nil
	})
}

// identity uses Kafka as a creator.
type identity struct {
	Creator
	node  *Node
	lease *host.Lease
	admin *kgo.Client
	kafka *kafkaclient.Client
}

// principalOf returns the principal as which a creator acts.
func (n *Node) principalOf(c Creator) (policy.Principal, error) {
	if c.User == "" {
		return policy.Principal{Owner: true}, nil
	}
	client := n.deps.Users.Called(c.User)
	if user, exists := n.deps.Users.Find(c.User); !exists || !client.IsUser() || c.ID != "" && c.ID != user.ID() {
		return policy.Principal{}, denied(userSetting, "the creator, user %q, no longer exists; an admin can run `cairn transform update NAME --take-over`", c.User)
	}
	return c.As(client), nil
}

// As returns the principal of a creator whose user is the client.
func (c Creator) As(client auth.Client) policy.Principal {
	// The node that got the request has admitted the user, and the task may run on another one.
	return policy.Principal{User: &client, Address: c.Address, Certified: c.Certified, Proxied: c.Proxied, Encrypted: true, Forwarded: true}
}

// assume opens clients that act as a creator. They end when that user is deleted or gets a new password.
func (n *Node) assume(ctx context.Context, c Creator, clientID string) (*identity, error) {
	p, err := n.principalOf(c)
	if err != nil {
		return nil, err
	}
	lease, err := n.deps.Host.Begin(ctx, host.Request{Principal: p, Protocol: host.Kafka, Unlimited: true})
	if err != nil {
		return nil, err
	}
	admin, err := lease.Kafka(kgo.ClientID(clientID))
	if err != nil {
		lease.End()
		return nil, err
	}
	return &identity{c, n, lease, admin, kafkaclient.Local(admin)}, nil
}

func (id *identity) close() {
	id.kafka.Close()
	id.lease.End()
}

// caller returns the creator with its current role.
func (id *identity) caller() *Caller { return id.node.callerAs(id.Creator) }

func (n *Node) callerAs(c Creator) *Caller {
	user, _ := n.deps.Users.Find(c.User)
	return &Caller{Creator: c, Admin: c.User == "" || user.Role() == auth.Admin}
}

// authorize checks that the creator may run the transform now, and returns the metadata of its topics.
// A missing topic has an error, and passes if the creator may describe it.
func (id *identity) authorize(ctx context.Context, s *Spec) (topics map[string]*kafkaclient.Topic, err error) {
	if len(s.Outline.URLs()) > 0 && !id.caller().Admin {
		return nil, denied(s.textSetting, deniedServer, id.User)
	}
	names := append([]string{s.From}, s.outputs()...)
	var failing task.Streak
	for tries := 0; ; tries++ { // the broker that responded last may be gone
		if topics, err = id.kafka.Metadata(ctx, names); err == nil {
			break
		}
		if failing.Observe(true); tries >= 3 && failing.Lasts() || !backoff.Sleep(ctx, backoff.Delay(tries)) {
			return nil, fmt.Errorf("check the creator's rights: %w", err)
		}
	}
	for _, name := range names {
		operation, verb, setting := kmsg.ACLOperationWrite, "write", s.settingOf(name)
		if name == s.From {
			operation, verb, setting = kmsg.ACLOperationRead, "read", FromSetting
		}
		t := topics[name]
		if errors.Is(t.Err, kerr.TopicAuthorizationFailed) || t.Err == nil && (t.Operations < 0 || t.Operations&(1<<operation) == 0) {
			return nil, denied(setting, deniedTopic, id.User, verb, name)
		}
	}
	return topics, nil
}

// NewOutput returns the request that creates a missing output.
func (s *Spec) NewOutput(name string, inputPartitions int) kmsg.CreateTopicsRequestTopic {
	if name == s.DeadLetters {
		return kafkaadmin.NewTopic(name, 1, -1, task.DeadLetterTopicSettings())
	}
	var settings map[string]string
	if name != s.To && s.Outline != nil && slices.Contains(s.Outline.LateTopics(), name) {
		settings = map[string]string{"retention.ms": "-1"} // like dead letters, late records are in no result
	}
	return kafkaadmin.NewTopic(name, int32(inputPartitions), -1, settings)
}

// createOutputs creates the missing outputs as the creator, and then checks the rights to them.
func (id *identity) createOutputs(ctx context.Context, s *Spec, topics map[string]*kafkaclient.Topic) error {
	for _, name := range s.outputs() {
		if !errors.Is(topics[name].Err, kerr.UnknownTopicOrPartition) {
			continue
		}
		err := kafkaadmin.CreateTopic(ctx, id.admin, s.NewOutput(name, len(topics[s.From].Leaders)), 15*time.Second, false)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return denied(s.settingOf(name), deniedCreation, name, id.User)
		} else if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
	}
	for tries := 0; ; tries++ { // this broker may not know the new topics yet
		topics, err := id.authorize(ctx, s)
		if err == nil {
			err = outputError(s, topics)
		}
		if !kerr.IsRetriable(err) || tries == 6 || !backoff.Sleep(ctx, backoff.Delay(tries)) {
			return err
		}
	}
}

// outputError returns an error if the rights to an output are unknown, as they are to a missing topic.
func outputError(s *Spec, topics map[string]*kafkaclient.Topic) error {
	outputs := s.outputs()
	if i := slices.IndexFunc(outputs, func(name string) bool { return topics[name].Err != nil }); i >= 0 {
		return fmt.Errorf("topic %s: %w", outputs[i], topics[outputs[i]].Err)
	}
	return nil
}

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"

	"cairn/engine/auth"
	"cairn/engine/control/accounts"
	"cairn/engine/link"
	"cairn/platform/identity"
)

// userRequest creates a user, changes a password or fetches the CA certificate. It is authenticated
// by the join secret.
//
// This is how an operator creates the first user on machines without a screen or a shell. It grants
// no extra privilege: the join secret already allows adding a node, which has full access.
type userRequest struct {
	User     *accounts.UserChange `json:"user,omitempty"`
	Password *accounts.UserChange `json:"passwd,omitempty"`
	// Initial is a User with accounts.UserChange.Initial. An older node ignores it.
	Initial *accounts.UserChange `json:"initial,omitempty"`
	// CA requests only the CA certificate. The response to a User request includes it too.
	CA bool `json:"ca,omitempty"`
}

// userResponse is the response to a userRequest.
type userResponse struct {
	Authority string `json:"authority,omitempty"` // the CA certificate in PEM format
	Error     string `json:"error,omitempty"`
	// Changed confirms a Password or Initial request, which an older node ignores.
	Changed bool `json:"changed,omitempty"`
}

// CreateUser creates a user in a remote cluster, authenticated by the join secret. It returns the
// cluster's CA certificate in PEM format.
func CreateUser(ctx context.Context, dial Dial, address string, s identity.Secret, q accounts.UserChange) (string, error) {
	if q.Initial {
		return userRequest{Initial: &q, CA: true}.send(ctx, dial, address, s)
	}
	return userRequest{User: &q}.send(ctx, dial, address, s)
}

// SetPassword changes a user's password in a remote cluster, authenticated by the join secret. It
// returns the cluster's CA certificate in PEM format.
func SetPassword(ctx context.Context, dial Dial, address string, s identity.Secret, q accounts.UserChange) (string, error) {
	// With CA set, an older node does not mistake the request for that of a joining node.
	return userRequest{Password: &q, CA: true}.send(ctx, dial, address, s)
}

// FetchCA returns the CA certificate of a remote cluster in PEM format, authenticated by the join
// secret.
func FetchCA(ctx context.Context, dial Dial, address string, s identity.Secret) (string, error) {
	return userRequest{CA: true}.send(ctx, dial, address, s)
}

func (q userRequest) send(ctx context.Context, dial Dial, address string, s identity.Secret) (string, error) {
	request, err := json.Marshal(q)
	if err != nil {
		return "", err
	}
	b, err := link.Join(ctx, dial, address, s, request)
	if err != nil {
		return "", err
	}
	var response userResponse
	if err := json.Unmarshal(b, &response); err != nil {
		return "", fmt.Errorf("invalid response from %s: %w", address, err)
	}
	if response.Error != "" {
		return "", errors.New(response.Error)
	}
	if q.Initial != nil && !response.Changed {
		return "", fmt.Errorf("create the initial user on the node at %s: %w", address, errors.ErrUnsupported)
	}
	if q.Password != nil && !response.Changed {
		return "", fmt.Errorf("the node at %s runs a version that cannot change a password with the join secret: upgrade that node, or create a second admin with `cairn user create --secret-file`", address)
	}
	return response.Authority, nil
}

// handleUserRequest serves a userRequest. It returns nil for any other request.
func (m *Manager) handleUserRequest(ctx context.Context, from net.Addr, request []byte) []byte {
	var q userRequest
	if json.Unmarshal(request, &q) != nil || q.User == nil && !q.CA {
		return nil
	}
	var err error
	if q.Initial != nil {
		q.User, err = q.Initial, accounts.CheckNeverSecured(ctx, m.store)
	}
	if q.User != nil && err == nil {
		if err = m.accounts.CreateUser(ctx, *q.User); err == nil {
			m.log.Info("created a user for a client that presented the join secret", "user", q.User.Name, "from", from)
		}
	}
	if q.Initial != nil && err == nil && q.Initial.Role == string(auth.Admin) {
		err = m.accounts.DropGeneratedAdmin(ctx)
	}
	changed := q.Initial != nil && err == nil
	if q.Password != nil && err == nil {
		if err = m.accounts.SetPassword(ctx, *q.Password); err == nil {
			changed = true
			m.log.Info("changed a password for a client that presented the join secret", "user", q.Password.Name, "from", from)
		}
	}
	var certificate []byte
	if err == nil {
		certificate, err = m.accounts.CACertificate(ctx)
	}
	response := userResponse{Authority: string(certificate), Changed: changed}
	if err != nil {
		response.Error = err.Error()
	}
	b, err := json.Marshal(response)
	if err != nil {
		return nil
	}
	return b
}

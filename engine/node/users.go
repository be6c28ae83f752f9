package node

import (
	"context"
	"fmt"
	"net/http"

	"cairn/engine/access"
	"cairn/engine/console"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/znode"
)

// usersPath is where the users are, a znode for each, and tokensPath likewise for the tokens by which
// programs act for them. No client reads them. Backups hold users on request, and no tokens.
const (
	usersPath  = znode.PathSecret + "/users"
	tokensPath = znode.PathSecret + "/tokens"
)

// userDesk is a node as the one who keeps the users.
type userDesk struct{ *Node }

func (n userDesk) open() error {
	users, tokens := &hidden{n: n.Node, path: usersPath}, &hidden{n: n.Node, path: tokensPath}
	n.users, n.tokens = access.New(users), tokens
	n.users.Max = n.cfg.Limits.ClientState.UsersMax
	_, err := n.ensemble.Subscribe(usersPath, func(b ensemble.Batch) { users.follow(b); n.users.Changed() })
	if err == nil {
		_, err = n.ensemble.Subscribe(tokensPath, tokens.follow)
	}
	if err != nil {
		return fmt.Errorf("users: %w", err)
	}
	return n.openCertifier()
}

// sections change users, from this machine alone.
func (n userDesk) sections() []console.Section {
	return append(n.certifier.sections(), []console.Section{
		{Path: "/users", Handler: hereAlone(n.list)},
		{Path: "/users/create", Handler: n.alter(n.create)},
		{Path: "/users/passwd", Handler: n.alter(func(ctx context.Context, q UserChange) error { return n.users.SetPassword(ctx, q.Name, q.Password) })},
		{Path: "/users/role", Handler: n.alter(func(ctx context.Context, q UserChange) error {
			role, err := access.ParseRole(q.Role)
			if err != nil {
				return err
			}
			return n.users.Alter(ctx, q.Name, func(now access.User) (access.User, error) {
				if !now.Exists() {
					return now, access.ErrUnknown
				}
				return now.WithRole(role), nil
			})
		})},
		{Path: "/users/delete", Handler: n.alter(func(ctx context.Context, q UserChange) error { return n.users.Delete(ctx, q.Name) })},
	}...)
}

func (n userDesk) create(ctx context.Context, q UserChange) error {
	role, err := access.ParseRole(q.Role)
	if err != nil {
		return err
	}
	return n.users.Create(ctx, q.Name, q.Password, role, q.ZooKeeper)
}

// UserChange is the body of a POST below /users.
type UserChange struct {
	Name     string `json:"name"`
	Password string `json:"password,omitempty"`
	Role     string `json:"role,omitempty"`   // of a new user, or the new one
	Others   bool   `json:"others,omitempty"` // certificates that the user has got before count no more
	// ZooKeeper lets a new user log in to ZooKeeper too, for which something is kept that is as good
	// as the password.
	ZooKeeper bool `json:"zookeeper,omitempty"`
}

func (n userDesk) alter(change func(context.Context, UserChange) error) http.Handler {
	return fromHere(func(r *http.Request) error {
		var q UserChange
		if err := decodeBody(r, &q); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeoutCause(r.Context(), clusterTime, errNoTime)
		defer cancel()
		return change(ctx, q)
	})
}

// UserShown is one user in the answer to POST /users.
type UserShown struct {
	Name       string   `json:"name"`
	Role       string   `json:"role,omitempty"`
	Mechanisms []string `json:"mechanisms"`
}

func (n userDesk) list(w http.ResponseWriter, _ *http.Request) {
	shown := []UserShown{}
	for _, u := range n.users.All() {
		s := UserShown{Name: u.Name, Role: string(u.Role()), Mechanisms: u.Mechanisms()}
		if u.ZooKeeper() {
			s.Mechanisms = append(s.Mechanisms, access.DigestMD5)
		}
		shown = append(shown, s)
	}
	answerJSON(w, shown)
}

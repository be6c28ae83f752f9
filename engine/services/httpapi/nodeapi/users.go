package nodeapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/control/accounts"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
)

func (n *routes) addUserRoutes(t *route.Table) {
	newRoute := func(id, method, path, summary string) route.Route {
		return route.Route{ID: id, Method: method, Path: "/users" + path, Summary: summary, Tag: "Users", Access: route.Admins}
	}
	route.Handle(t, newRoute("listUsers", http.MethodGet, "", "List the users"), n.listUsers)
	r := newRoute("createUser", http.MethodPost, "", "Create a user")
	r.Status, r.Description = http.StatusCreated, "Once the first user exists, the HTTP port requires a login. So the first user should be an admin. MQTT logins are then checked too: `GET /mqtt/ignored-logins` lists the clients that this affects."
	route.Handle(t, r, n.createUser)
	route.Handle(t, newRoute("getUser", http.MethodGet, "/{name}", "Describe a user"), n.getUser)
	route.Handle(t, newRoute("updateUser", http.MethodPatch, "/{name}", "Change a user's role or password"), n.updateUser)
	route.Handle(t, newRoute("deleteUser", http.MethodDelete, "/{name}", "Delete a user with the user's ACLs, and close the user's connections"), n.deleteUser)
	r = newRoute("issueCertificate", http.MethodPost, "/{name}/certificates", "Issue a client certificate")
	r.Status = http.StatusCreated
	route.Handle(t, r, n.issueCertificate)
	r = newRoute("getInitialPassword", http.MethodGet, "", "Get the password of the generated admin")
	r.Path, r.Description = "/initial-password", "Only on a node's own machine, without a login, and until the password is changed."
	route.Handle(t, r, n.initialPassword)
}

// initialPassword refuses users, so that one who is deleted later has not learned a second login.
func (n *routes) initialPassword(ctx context.Context, _ *struct{}) (v1.InitialPassword, error) {
	if caller := route.CallerOf(ctx); caller.User != nil || !caller.Local() {
		return v1.InitialPassword{}, route.Errorf(http.StatusConflict, "local_only", "run `cairn user initial-password` on a node's machine, without --user")
	}
	password, err := n.Accounts.GeneratedPassword()
	if errors.Is(err, accounts.ErrNoGeneratedPassword) {
		return v1.InitialPassword{}, route.Errorf(http.StatusNotFound, "not_found", "%v", err)
	}
	return v1.InitialPassword{User: auth.GeneratedAdmin, Password: password}, route.ChangeProblem(err)
}

func userOf(u auth.User) v1.User {
	return v1.User{
		Name: u.Name, Role: cmp.Or(string(u.Role()), v1.NoRole), Mechanisms: append([]string{}, u.Mechanisms()...),
		ZooKeeper: u.ZooKeeper(), Certificate: u.Certificate() != "", MQTTOnly: u.MQTTOnly(), Generated: u.Generated(),
	}
}

func roleOf(name string) auth.Role {
	if name == v1.NoRole {
		return auth.NoRole
	}
	return auth.Role(name)
}

func (n *routes) listUsers(_ context.Context, in *route.PageRequest) (route.Page[v1.User], error) {
	return route.Paginate(*in, route.Convert(n.Accounts.Users.All(), userOf), func(u v1.User) string { return u.Name })
}

// UserName is the input of a route for one user.
type UserName struct {
	Name string `path:"name"`
}

// check refuses a name that no user can have.
func (u *UserName) check() error {
	if err := auth.CheckName(u.Name); err != nil {
		return route.Invalid("%v", err)
	}
	return nil
}

func (n *routes) getUser(_ context.Context, in *UserName) (v1.User, error) {
	u, ok := n.Accounts.Users.Find(in.Name)
	if !ok {
		return v1.User{}, cmp.Or(in.check(), route.ChangeProblem(auth.ErrUnknown))
	}
	return userOf(u), nil
}

func (n *routes) createUser(ctx context.Context, in *struct{ Body v1.UserCreation }) (v1.User, error) {
	q := in.Body
	if err := cmp.Or(auth.CheckNewName(q.Name), checkCredentials(q.Name, q.Password, q.PasswordHash)); err != nil {
		return v1.User{}, route.Invalid("%v", err)
	}
	first := !n.Accounts.Users.Any()
	change := accounts.UserChange{
		Name: q.Name, Password: q.Password, PasswordHash: q.PasswordHash, Role: string(roleOf(q.Role)), ZooKeeper: q.ZooKeeper,
	}
	if err := n.Accounts.CreateUser(ctx, change); err != nil {
		return v1.User{}, route.ChangeProblem(err)
	}
	user, err := n.getUser(ctx, &UserName{q.Name})
	if list := offer.Find[service.IgnoredMQTTLogins](n.Offers); first && list != nil {
		if ignored := list(ctx); len(ignored.Clients) > 0 {
			user.IgnoredMQTTLogins = &ignored
		}
	}
	return user, err
}

// checkCredentials validates a new password, or the hash that stands for it.
func checkCredentials(name, password, hash string) error {
	switch {
	case hash == "":
		return auth.CheckPassword(password)
	case password != "":
		return errors.New("set either password or password_hash")
	}
	_, err := auth.User{Name: name}.WithHash(hash)
	return err
}

func applyUpdate(q *v1.UserUpdate, u auth.User) (auth.User, error) {
	if !u.Exists() {
		return u, auth.ErrUnknown
	}
	if q.Role != "" {
		u = u.WithRole(roleOf(q.Role))
	}
	if q.PasswordHash != "" {
		if err := checkCredentials(u.Name, q.Password, q.PasswordHash); err != nil {
			return u, route.Invalid("%v", err)
		}
		return u.WithHash(q.PasswordHash)
	}
	switch {
	case q.ZooKeeper == nil:
	case !*q.ZooKeeper:
		u = u.Without(auth.DigestMD5)
	case q.Password != "":
		u = u.WithZooKeeper(q.Password)
	case !u.ZooKeeper():
		return u, route.Invalid("allowing logins to ZooKeeper needs the password in the same request")
	}
	if q.Password == "" {
		return u, nil
	}
	u, err := u.WithPassword(q.Password)
	if err != nil {
		return u, route.Invalid("%v", err)
	}
	return u, nil
}

func (n *routes) updateUser(ctx context.Context, in *struct {
	UserName
	Body v1.UserUpdate
},
) (v1.User, error) {
	if err := in.check(); err != nil {
		return v1.User{}, err
	}
	update := func(u auth.User) (auth.User, error) { return applyUpdate(&in.Body, u) }
	if err := n.Accounts.Users.Alter(ctx, in.Name, update); err != nil {
		return v1.User{}, route.ChangeProblem(err)
	}
	return n.getUser(ctx, &in.UserName)
}

func (n *routes) deleteUser(ctx context.Context, in *UserName) (route.None, error) {
	if err := in.check(); err != nil {
		return route.None{}, err
	}
	return route.None{}, route.ChangeProblem(n.DeleteUser(ctx, in.Name))
}

func (n *routes) issueCertificate(ctx context.Context, in *struct {
	UserName
	RevokeOthers bool `query:"revoke_others" doc:"Revoke the user's earlier certificates."`
},
) (v1.UserCertificate, error) {
	if err := in.check(); err != nil {
		return v1.UserCertificate{}, err
	}
	c, err := n.Accounts.IssueCertificate(ctx, accounts.UserChange{Name: in.Name, Others: in.RevokeOthers})
	return v1.UserCertificate{Key: c.Key, CA: c.Authority}, route.ChangeProblem(err)
}

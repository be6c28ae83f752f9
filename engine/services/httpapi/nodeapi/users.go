package nodeapi

import (
	"cmp"
	"context"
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
	route.Handle(t, newRoute("deleteUser", http.MethodDelete, "/{name}", "Delete a user, and close the user's connections"), n.deleteUser)
	r = newRoute("issueCertificate", http.MethodPost, "/{name}/certificates", "Issue a client certificate")
	r.Status = http.StatusCreated
	route.Handle(t, r, n.issueCertificate)
}

// noRole is the API's name for auth.NoRole.
const noRole = "none"

// User is an account.
type User struct {
	Name              string                `json:"name"`
	Role              string                `json:"role" enum:"none,viewer,admin"`
	Mechanisms        []string              `json:"mechanisms" doc:"The SCRAM mechanisms for which the user has a credential."`
	ZooKeeper         bool                  `json:"zookeeper" doc:"Whether the password also works on ZooKeeper's port."`
	Certificate       bool                  `json:"certificate" doc:"Whether a client certificate has been issued."`
	MQTTOnly          bool                  `json:"mqtt_only,omitempty" doc:"The user was imported from Mosquitto, and can use only MQTT until it gets a new password."`
	IgnoredMQTTLogins *v1.MQTTIgnoredLogins `json:"ignored_mqtt_logins,omitempty" doc:"In the response that creates the first user, the MQTT clients that now need a valid login."`
}

func userOf(u auth.User) User {
	return User{u.Name, cmp.Or(string(u.Role()), noRole), append([]string{}, u.Mechanisms()...), u.ZooKeeper(), u.Certificate() != "", u.MQTTOnly(), nil}
}

func roleOf(name string) auth.Role {
	if name == noRole {
		return auth.NoRole
	}
	return auth.Role(name)
}

func (n *routes) listUsers(_ context.Context, in *route.PageRequest) (route.Page[User], error) {
	return route.Paginate(*in, route.Convert(n.Accounts.Users.All(), userOf), func(u User) string { return u.Name })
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

func (n *routes) getUser(_ context.Context, in *UserName) (User, error) {
	u, ok := n.Accounts.Users.Find(in.Name)
	if !ok {
		return User{}, cmp.Or(in.check(), route.ChangeProblem(auth.ErrUnknown))
	}
	return userOf(u), nil
}

// UserCreation is the body of a request to create a user.
type UserCreation struct {
	Name      string `json:"name" minLength:"1"`
	Password  string `json:"password" minLength:"8" maxLength:"256"`
	Role      string `json:"role,omitempty" enum:"none,viewer,admin" default:"none"`
	ZooKeeper bool   `json:"zookeeper,omitempty" doc:"Also allow logins to ZooKeeper. That stores a value which is equivalent to the password."`
}

func (n *routes) createUser(ctx context.Context, in *struct{ Body UserCreation }) (User, error) {
	q := in.Body
	if err := cmp.Or(auth.CheckName(q.Name), auth.CheckPassword(q.Password)); err != nil {
		return User{}, route.Invalid("%v", err)
	}
	first := !n.Accounts.Users.Any()
	if err := n.Accounts.Users.Create(ctx, q.Name, q.Password, roleOf(q.Role), q.ZooKeeper); err != nil {
		return User{}, route.ChangeProblem(err)
	}
	user, err := n.getUser(ctx, &UserName{q.Name})
	if list := offer.Find[service.IgnoredMQTTLogins](n.Offers); first && list != nil {
		if ignored := list(ctx); len(ignored.Clients) > 0 {
			user.IgnoredMQTTLogins = &ignored
		}
	}
	return user, err
}

// UserUpdate is the body of a request to change a user. Missing fields stay as they are.
type UserUpdate struct {
	Role      string `json:"role,omitempty" enum:"none,viewer,admin"`
	Password  string `json:"password,omitempty" minLength:"8" maxLength:"256" doc:"A new password ends the user's sessions and streams."`
	ZooKeeper *bool  `json:"zookeeper,omitempty" doc:"Allow or forbid logins to ZooKeeper. Allowing them needs the password in the same request."`
}

func (q *UserUpdate) apply(u auth.User) (auth.User, error) {
	if !u.Exists() {
		return u, auth.ErrUnknown
	}
	if q.Role != "" {
		u = u.WithRole(roleOf(q.Role))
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
	Body UserUpdate
},
) (User, error) {
	if err := in.check(); err != nil {
		return User{}, err
	}
	if err := n.Accounts.Users.Alter(ctx, in.Name, in.Body.apply); err != nil {
		return User{}, route.ChangeProblem(err)
	}
	return n.getUser(ctx, &in.UserName)
}

func (n *routes) deleteUser(ctx context.Context, in *UserName) (route.None, error) {
	if err := in.check(); err != nil {
		return route.None{}, err
	}
	return route.None{}, route.ChangeProblem(n.Accounts.Users.Delete(ctx, in.Name))
}

// UserCertificate is a new client certificate.
type UserCertificate struct {
	Key string `json:"key" doc:"The private key and the certificate, in PEM format. The cluster keeps no copy."`
	CA  string `json:"ca" doc:"The CA certificate with which clients verify the nodes, in PEM format."`
}

func (n *routes) issueCertificate(ctx context.Context, in *struct {
	UserName
	RevokeOthers bool `query:"revoke_others" doc:"Revoke the user's earlier certificates."`
},
) (UserCertificate, error) {
	if err := in.check(); err != nil {
		return UserCertificate{}, err
	}
	c, err := n.Accounts.IssueCertificate(ctx, accounts.UserChange{Name: in.Name, Others: in.RevokeOthers})
	return UserCertificate{c.Key, c.Authority}, route.ChangeProblem(err)
}

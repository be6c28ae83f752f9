package auth

import "context"

// GeneratedAdmin is the name of the admin that a cluster generates when it first listens on the
// network. That user can log in like any other, but is not the owner's: Users.Any ignores it, and a
// new user of that name replaces it. Once its password is changed, it is an ordinary user.
const GeneratedAdmin = "admin"

// generatedKey marks the generated admin in User.config. Setting a password removes it.
const generatedKey = "generated"

// Generated reports whether the user is the generated admin, and still has the generated password.
func (u User) Generated() bool { return u.config[generatedKey] != "" }

// IsGenerated reports whether the data of a user's znode is that of the generated admin.
func IsGenerated(data []byte) bool {
	user, err := parseUser(GeneratedAdmin, data)
	return err == nil && user.Generated()
}

// Any reports whether the owner has created a user.
func (u *Users) Any() bool {
	if u.tree.AnyExcept(GeneratedAdmin) {
		return true
	}
	e, ok := u.tree.Get(GeneratedAdmin)
	return ok && !IsGenerated(e.Data)
}

// AnyLogin reports whether any user can log in, including the generated admin.
func (u *Users) AnyLogin() bool { return u.tree.AnyExcept("") }

// NewGeneratedAdmin returns the data to store under the key GeneratedAdmin.
func (u *Users) NewGeneratedAdmin(ctx context.Context, password string) ([]byte, error) {
	if err := u.keepDecoy(ctx); err != nil {
		return nil, err
	}
	user, err := User{Name: GeneratedAdmin}.WithRole(Admin).WithZooKeeper(password).WithPassword(password)
	if err != nil {
		return nil, err
	}
	return user.with(generatedKey, user.PasswordID()).marshal()
}

// GeneratedID identifies the password of the generated admin whose znode has the given data. It is
// empty for any other user. A restore can bring in the generated admin of another cluster.
func GeneratedID(data []byte) string {
	user, _ := parseUser(GeneratedAdmin, data) // an unreadable user has no ID
	return user.config[generatedKey]
}

// vacate returns the user from which a new user of the same name starts, or ErrExists.
func (u User) vacate() (User, error) {
	if u.Exists() && !u.Generated() {
		return u, ErrExists
	}
	return User{Name: u.Name}, nil
}

package auth

import "errors"

// ErrSecured means that an initial admin was not created, because the cluster has been set up before.
var ErrSecured = errors.New("the cluster already has a security policy")

// AdminEntry returns the key and the stored entry of an admin. It skips the user with the given
// key. The generated admin counts only if that key is empty, so it cannot succeed the owner's admins.
func (u *Users) AdminEntry(except string) (key string, e Entry, ok bool) {
	for _, key := range u.tree.Keys() {
		e, ok := u.tree.Get(key)
		if ok && key != except && isAdminEntry(key, e.Data) && (except == "" || !IsGenerated(e.Data)) {
			return key, e, true
		}
	}
	return "", Entry{}, false
}

// RemovesAdmin reports whether storing the data under the key would delete or demote an admin. Nil
// data deletes the entry, as in Tree.Put. Any new user may take the name of the generated admin.
func (u *Users) RemovesAdmin(key string, data []byte) bool {
	e, ok := u.tree.Get(key)
	replaced := data != nil && IsGenerated(e.Data) && !IsGenerated(data)
	return ok && !replaced && isAdminEntry(key, e.Data) && !isAdminEntry(key, data)
}

func isAdminEntry(key string, data []byte) bool {
	name, ok := nameOf(key)
	if !ok {
		return false
	}
	user, err := parseUser(name, data)
	return err == nil && user.Exists() && user.Role() == Admin
}

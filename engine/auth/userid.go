package auth

// idKey is the key in User.config of the user's ID.
const idKey = "id"

// ID tells the user from an earlier or a later user of the same name. It survives a change of the
// password and a restore from a backup. It is "" until the user first owns something that outlasts a
// connection, such as a transform.
func (u User) ID() string { return u.config[idKey] }

// WithID returns a copy of the user with a new value for ID.
func (u User) WithID(id string) User { return u.with(idKey, id) }

package accounts

import "cairn/engine/auth"

// Secrets describes the credentials that are stored on every node's disk. `cairn cluster evict`
// uses it to tell the operator what to replace.
type Secrets struct {
	// CAs is the number of CA private keys: 0 before the first use of TLS, 2 during an overlap.
	CAs int `json:"cas"`
	// Users is the number of users, each of whom has a salted password hash.
	Users int `json:"users"`
	// ZooKeeperUsers lists the users with a DIGEST-MD5 hash, which is equivalent to the password.
	ZooKeeperUsers []string `json:"zookeeper_users,omitempty"`
	// Tokens is the number of delegation tokens.
	Tokens int `json:"tokens"`
}

// Secrets returns a description of the stored credentials. It contains no secret itself.
func (a *Accounts) Secrets() Secrets {
	users := a.Users.All()
	s := Secrets{Users: len(users), ZooKeeperUsers: namesOf(users, auth.User.ZooKeeper), Tokens: len(a.Tokens.Keys())}
	for ca := a.CA.Authority(); ca != nil; ca = ca.Next() {
		s.CAs++
	}
	return s
}

package services_test

import (
	"testing"

	"cairn/engine/auth"
)

// The image's init process keeps only the hash of its first admin's password.
func TestAHashStandsForAPassword(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{})
	h := c.owner()
	right := must(auth.HashPassword("anna", password))(t)
	other := must(auth.HashPassword("anna", "another password"))(t)
	h.do("POST", "/users", fields{"name": "anna"}).wantError(400, "invalid_request")
	h.do("POST", "/users", fields{"name": "anna", "password_hash": "malformed"}).wantError(400, "invalid_request")
	h.do("POST", "/users", fields{"name": "anna", "password_hash": right, "password": password}).wantError(400, "invalid_request")

	h.do("POST", "/users", fields{"name": "anna", "password_hash": other}).want(201)
	c.as("anna").do("GET", "/users", nil).want(401)
	h.do("PATCH", "/users/anna", fields{"password_hash": "malformed"}).wantError(400, "invalid_request")
	h.do("PATCH", "/users/anna", fields{"password_hash": right, "role": "admin"}).want(200)
	c.as("anna").do("GET", "/users", nil).want(200)
}

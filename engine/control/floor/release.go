package floor

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Commit identifies the oldest release that may share a cluster with this one.
const Commit = "b0ad1b00"

// olderCommits identify releases 1 to 5. A version contains at least seven digits of its commit.
var olderCommits = []string{"cd9cfdc", "1fd5b15", "3a362fa", "4e93a59", "5dc0186"}

// releaseRequest is the request with which package clustertime reads another node's clock. It
// changes nothing, and a node responds to it even without a quorum or a broker. Every response of
// release 6 and later has the field time_history, and no response of an earlier release has it.
// Unlike a version, that also holds for a binary that was built with another version string.
const releaseRequest = `{"condition":true,"cluster_time":true}`

// OlderError means that a running node of the cluster is too old for this release.
type OlderError struct{ Node uint64 }

// Error implements error.
func (e *OlderError) Error() string {
	return fmt.Sprintf("node %d runs a release older than %s, which cannot share a cluster with this version: "+
		"install release %[2]s on every node first, or stop all nodes, upgrade all of them, and then start them", e.Node, Commit)
}

// ForImage returns the message for a machine with the image, which cannot be updated while stopped.
func (e *OlderError) ForImage() string {
	return fmt.Sprintf("node %d runs a release older than %s: update every machine to release %[2]s first", e.Node, Commit)
}

// CheckBuild returns an error if the version of a joining machine is that of an older release.
func CheckBuild(version string) error {
	for _, commit := range olderCommits {
		if strings.Contains(version, commit) {
			return fmt.Errorf("version %s is too old for this cluster: install release %s or later on the joining machine", version, Commit)
		}
	}
	return nil
}

// releases is the part of link.Floor that tells the releases apart.
type releases struct{}

// Request implements link.Floor.
func (releases) Request() []byte { return []byte(releaseRequest) }

// Supports implements link.Floor.
func (releases) Supports(response []byte) bool {
	var r struct {
		History json.RawMessage `json:"time_history"`
	}
	return json.Unmarshal(response, &r) == nil && r.History != nil
}

// Refuse implements link.Floor.
func (releases) Refuse(uint64) {}

package main

import (
	_ "embed" // the list
	"slices"
	"strings"

	"cairn/test/harness"
)

//go:embed releases.txt
var releaseList string

// secondRelease is the first one with users, ACLs, quotas and transactions.
const secondRelease = "1fd5b15"

// thirdRelease is the first one with connectors, transforms, the commit journal and /api/v1.
const thirdRelease = "3a362fa"

// fourthRelease is the first one with MQTT, share groups, schemas, the site file and backup series.
const fourthRelease = "4e93a59a"

// fifthRelease is the first one with witnesses, the cluster's time, period indexes, imported MQTT
// users and orders.
const fifthRelease = "5dc0186c"

const previousRelease = harness.PreviousRelease

// atLeast reports whether the released build is the given release or a later one.
func (s *suite) atLeast(release string) bool {
	commits := releasedCommits()
	return slices.Index(commits, s.commit) >= slices.Index(commits, release)
}

// releasedCommits returns the commits of releases.txt, oldest first.
func releasedCommits() (commits []string) {
	for _, line := range linesOf(releaseList) {
		commits = append(commits, strings.Fields(line)[0])
	}
	return commits
}

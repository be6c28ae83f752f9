package encryption

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/host"
)

const (
	// An encrypted machine is on, but cannot unlock its data partition. It is bad after a minute.
	// Grade: note or bad.
	codeLocked doctor.Code = "machine-locked"
	// Neither a peer nor a TPM can unlock an encrypted machine, so its next boot needs the recovery
	// key. It is bad after five minutes. Grade: note or bad.
	codeManual doctor.Code = "unlock-manual"
	// A machine was evicted or removed, and another one has not yet deleted the unlock keys that the
	// two shared. It is bad after a minute. Grade: note or bad.
	codeUnrevoked doctor.Code = "eviction-incomplete"
	// The encrypted machines have different recovery keys, so the owner may lack one of them. It is
	// bad after an hour. Grade: note or bad.
	codeKeysDiffer doctor.Code = "recovery-keys-differ"
	// Some nodes have an encrypted data partition, and others have not. Grade: note.
	codePartial doctor.Code = "encryption-partial"
	// All nodes are encrypted, but the join secret or the CA was once on an unencrypted disk. Run
	// `cairn cluster encryption finish`. Grade: note.
	codeExposed doctor.Code = "encryption-secrets-old"
	// A machine cannot use its TPM or store its unlock keys, or it has rejected settings that
	// remain on its card. Grade: bad.
	codeFailed doctor.Code = "encryption-failed"
)

// watchLocks asks the other encrypted members whether they are locked.
func (k *keeper) watchLocks(ctx context.Context) {
	for backoff.Sleep(ctx, interval) {
		r := k.roster()
		others := slices.DeleteFunc(slices.Clone(r.Members), func(node int32) bool {
			return node == k.node || r.Machines[node].Cipher == ""
		})
		var locked []int32
		request := func(node int32) (bool, error) { return k.machine.IsLocked(ctx, r.Machines[node]), nil }
		for _, response := range host.QueryEach(others, request) {
			if response.Value {
				locked = append(locked, response.Node)
			}
		}
		k.locked.Store(&locked)
	}
}

func (k *keeper) findings() []doctor.Finding {
	all := diagnose(k.report())
	if k.machine == nil {
		return all
	}
	if problems := k.machine.Problems(); len(problems) > 0 {
		all = append(all, doctor.Finding{Grade: doctor.Bad, Code: codeFailed, Text: strings.Join(problems, "; ")})
	}
	return all
}

func diagnose(e v1.ClusterEncryption) (all []doctor.Finding) {
	note := func(code doctor.Code, subject string, badAfter time.Duration, format string, args ...any) {
		text := fmt.Sprintf(format, args...)
		all = append(all, doctor.Finding{Grade: doctor.Note, Code: code, Subject: subject, BadAfter: badAfter, Text: text})
	}
	var plain []int32
	for _, n := range e.Nodes {
		switch subject := fmt.Sprint("node/", n.Node); {
		case n.Cipher == "":
			plain = append(plain, n.Node)
		case n.Locked:
			note(codeLocked, subject, time.Minute,
				"node %d is on, but locked: its screen and its page on port 9600 say why, and `cairn machine unlock` opens it", n.Node)
		case len(n.UnlockedBy) == 0 && !n.TPM:
			note(codeManual, subject, 5*time.Minute,
				"node %d needs the recovery key at its next boot: add a machine with the image, or set tpm = true in [encryption]", n.Node)
		}
	}
	for _, r := range e.Revocations {
		note(codeUnrevoked, fmt.Sprint("node/", r.Node), time.Minute,
			"the eviction or removal of node %d is incomplete, because its unlock keys remain on %s: "+
				"a node of the cluster deletes them once it is online; erase a removed machine, and run `cairn cluster encryption forget ID`", r.Node, nodeList(r.Pending))
	}
	if groups := groupByRecoveryKey(e.Nodes); len(groups) > 1 {
		note(codeKeysDiffer, "cluster", time.Hour, "one recovery key opens %s: "+
			"give all machines the same key with `cairn machine settings`, and keep each key until then",
			strings.Join(groups, ", and another opens "))
	}
	switch {
	case len(plain) == len(e.Nodes):
	case len(plain) > 0:
		note(codePartial, "cluster", 0,
			"cairn does not encrypt %s, and each disk has the cluster's secrets: see `cairn machine encrypt`", nodeList(plain))
	case e.OldSecret:
		note(codeExposed, "cluster", 0, "the join secret was once on a plain disk: run `cairn cluster encryption finish`")
	case e.OldCA:
		note(codeExposed, "cluster", 0, "the CA was once on a plain disk: complete its replacement with `cairn security rotate-ca`")
	}
	return all
}

// groupByRecoveryKey returns a list of nodes for each known recovery key.
func groupByRecoveryKey(nodes []v1.NodeEncryption) (groups []string) {
	byKey := map[string][]int32{}
	for _, n := range nodes {
		byKey[n.RecoveryKeyID] = append(byKey[n.RecoveryKeyID], n.Node)
	}
	delete(byKey, "")
	for _, group := range slices.SortedFunc(maps.Values(byKey), slices.Compare) {
		groups = append(groups, nodeList(group))
	}
	return groups
}

func nodeList(nodes []int32) string {
	text := strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ", ")
	if len(nodes) == 1 {
		return "node " + text
	}
	return "nodes " + text
}

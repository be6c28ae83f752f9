package encryption

import (
	"context"
	"maps"
	"net/http"
	"slices"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

func (k *keeper) addRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "getClusterEncryption", Method: http.MethodGet, Path: "/cluster/encryption", Tag: "Nodes", Access: route.Viewers,
		Timeout: checkTimeout,
		Summary: "Describe the encryption of the nodes' data partitions",
	}, k.get)
	route.Handle(t, route.Route{
		ID: "encryptAppliance", Method: http.MethodPost, Path: "/appliance/encryption", Tag: "The image", Access: route.Admins,
		Timeout:     checkTimeout,
		Summary:     "Erase this machine, and rejoin with an encrypted data partition",
		Description: "The request is refused unless the other nodes have all of this node's data.",
	}, k.post)
	route.Handle(t, route.Route{
		ID: "forgetUnlockKeys", Method: http.MethodDelete, Path: "/cluster/encryption/{id}", Tag: "Nodes", Access: route.Admins,
		Summary: "Confirm that a removed node's machine was erased",
	}, k.forget)
	route.Handle(t, route.Route{
		ID: "generateRecoveryKey", Method: http.MethodPost, Path: "/recovery-keys", Tag: "The image", Access: route.Admins,
		Summary: "Generate a recovery key", Description: "The node neither stores nor uses the key.",
	}, generateKey)
}

// GeneratedRecoveryKey is a key that no machine uses yet.
type GeneratedRecoveryKey struct {
	RecoveryKey string `json:"recovery_key"`
}

func generateKey(context.Context, *struct{}) (GeneratedRecoveryKey, error) {
	return GeneratedRecoveryKey{string(settings.NewRecoveryKey())}, nil
}

func (k *keeper) get(ctx context.Context, in *struct {
	Check bool `query:"check" doc:"Also ask the leader whether a machine can be converted."`
},
) (v1.ClusterEncryption, error) {
	var err error
	if in.Check {
		_, err = k.checkSpare(ctx, 0)
	}
	out := k.report()
	out.Converting = k.conversion.Load() != nil
	if err != nil {
		out.Unsettled = err.Error()
	}
	return out, nil
}

func (k *keeper) post(ctx context.Context, in *struct{ Body v1.EncryptionRequest }) (route.None, error) {
	if k.machine == nil {
		return route.None{}, route.Errorf(http.StatusNotFound, "not_appliance", "this node does not run the cairn image")
	}
	return route.None{}, route.ChangeProblem(k.convert(ctx, in.Body))
}

func (k *keeper) report() v1.ClusterEncryption {
	r := k.roster()
	r.Machines[k.node] = k.own()
	if len(r.Members) == 0 {
		r.Members = []int32{k.node}
	}
	out := describe(k.node, r, *k.locked.Load())
	if len(*k.rows.Load()) > 0 {
		out.OldSecret, out.OldCA = k.exposure()
	}
	return out
}

func describe(self int32, r status.Roster, locked []int32) v1.ClusterEncryption {
	out := v1.ClusterEncryption{Node: self, Revocations: []v1.UnlockRevocation{}}
	for _, node := range r.Members {
		e := r.Machines[node]
		out.Nodes = append(out.Nodes, v1.NodeEncryption{
			Node: node, Cipher: e.Cipher, TPM: e.TPM, Fingerprint: e.Fingerprint, RecoveryKeyID: e.RecoveryKeyID,
			UnlockedBy: append([]int32{}, r.Unlockers(node)...), Locked: slices.Contains(locked, node),
		})
	}
	pending := unrevoked(r)
	for _, node := range slices.Sorted(maps.Keys(pending)) {
		out.Revocations = append(out.Revocations, v1.UnlockRevocation{Node: node, Pending: pending[node]})
	}
	return out
}

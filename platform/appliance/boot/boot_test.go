package boot

import (
	"errors"
	"testing"

	"cairn/platform/appliance/vault"
)

var (
	plain     = config{exists: true}
	withKey   = config{exists: true, key: true}
	used      = partition{files: files{settings: plain, node: true, records: true}}
	usedVault = partition{state: vault.Encrypted, files: files{settings: withKey, node: true, records: true}}
	running   = memory{mounted: true, key: true, mapped: true}
)

func moving(p partition, how Move) disks {
	p.order = how
	return disks{card: p}
}

func ordered(f files) memory { return memory{mounted: true, key: true, order: &f} }

func keepsRecords(m *model) bool { return m.data.records }

func isEncrypted(m *model) bool {
	return m.data.state == vault.Encrypted && m.data.settings.key && !m.onCard.exists
}

func hasMoved(m *model) bool { return m.data == &m.target && m.data.records && !m.card.records }

func isErased(m *model) bool { return !m.card.records && !m.target.records && !m.reset }

// A conversion that the power has interrupted before its first write has not happened.
func leavesNoPlainCopy(m *model) bool {
	return *m.data == used || (isErased(m) && !m.card.leftovers && !m.target.leftovers)
}

func TestPowerCutsAtEveryStep(t *testing.T) {
	onDataDisk := disks{card: partition{forward: DataMoved, leftovers: true}, target: used}
	conversion := ordered(files{settings: withKey, overwrite: true})
	var taken Steps
	for name, c := range map[string]struct {
		model
		want func(*model) bool
	}{
		"setup":                    {model{claim: plain}, func(m *model) bool { return m.data.settings == plain }},
		"setup with encryption":    {model{claim: withKey}, isEncrypted},
		"encryption by the card":   {model{disks: disks{onCard: withKey}}, isEncrypted},
		"key on a used card":       {model{disks: disks{card: used, onCard: withKey}}, keepsRecords},
		"unlock by a peer":         {model{disks: disks{card: usedVault}}, keepsRecords},
		"unlock by the TPM":        {model{disks: disks{card: usedVault}, tpm: true}, keepsRecords},
		"unlock by the card":       {model{disks: disks{card: usedVault, onCard: withKey}}, keepsRecords},
		"reset":                    {model{disks: disks{card: usedVault, reset: true}}, isErased},
		"reset while mounted":      {model{disks: disks{card: used, reset: true}, memory: running}, isErased},
		"reset with a data disk":   {model{disks: disks{card: onDataDisk.card, target: used, reset: true}}, isErased},
		"reset keeps the settings": {model{disks: disks{card: used, reset: true, onCard: plain}}, func(m *model) bool { return isErased(m) && m.data.settings == plain }},
		"reset by a new key": {model{disks: disks{card: usedVault}, memory: ordered(files{settings: withKey})}, func(m *model) bool {
			return isEncrypted(m) || (isErased(m) && !m.data.settings.exists)
		}},
		"move of the data":       {model{disks: moving(used, DataMoved)}, hasMoved},
		"move of encrypted data": {model{disks: moving(usedVault, DataMoved), memory: running}, hasMoved},
		"installation":           {model{disks: moving(usedVault, SystemMoved)}, hasMoved},
		"first boot onto a disk": {model{disks: disks{onCard: config{true, true, SystemMoved}}}, func(m *model) bool {
			return isEncrypted(m) && m.data == &m.target
		}},
		"conversion":                {model{disks: disks{card: used}, memory: conversion}, leavesNoPlainCopy},
		"conversion of a data disk": {model{disks: onDataDisk, memory: conversion}, leavesNoPlainCopy},
		"rollback of an update":     {model{disks: disks{card: usedVault, rollingBack: true}}, keepsRecords},
		"rollback and reset":        {model{disks: disks{card: used, rollingBack: true, reset: true}}, isErased},
	} {
		t.Run(name, func(t *testing.T) { taken |= cutEverywhere(t, c.model, c.want, map[disks]bool{}) })
	}
	if want := Steps(1<<RunNode - 1); taken != want && !t.Failed() {
		t.Errorf("no scenario takes the steps %b", want&^taken)
	}
}

// cutEverywhere cuts the power before each write, and does the same from each new state of the disks.
// That covers any number of cuts.
func cutEverywhere(t *testing.T, from model, want func(*model) bool, seen map[disks]bool) (taken Steps) {
	for writes := 0; ; writes++ {
		m := from
		m.writesLeft = writes
		if err := m.start(); !errors.Is(err, errCut) {
			if err != nil || !want(&m) {
				t.Fatalf("error %v\nfrom %+v\nto   %+v", err, from.disks, m.disks)
			}
			return taken | m.taken
		}
		if !seen[m.disks] {
			seen[m.disks], m.memory = true, memory{}
			taken |= cutEverywhere(t, m, want, seen)
		}
	}
}

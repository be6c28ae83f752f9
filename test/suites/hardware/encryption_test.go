//go:build hardware

package hardware

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"

	"cairn/platform/appliance/bundle"
	"cairn/test/image/disk"
	"cairn/test/image/machine"
	"cairn/test/nodes/box"
)

const (
	allEnrolled = `(?s)(unlocks with node \d+ or node \d+.*){3}`
	lockedLine  = "this machine is locked: "
)

func init() {
	ownPreparations["TestEncryptedDiskWithTPM"] = "test/check/need swtpm_setup swtpm-tools\ntest/check/need cryptsetup cryptsetup-bin"
	ownPreparations["TestEncryptedSite"] = "test/check/need nft nftables\ntest/check/need zstd zstd"
	ownPreparations["TestEncryptionOfARunningCluster"] = "test/check/need zstd zstd"
	ownPreparations["TestEvictionWhileAPeerIsOffline"] = "test/check/need zstd zstd"
	ownPreparations["TestEncryptionInBrowser"] = ownPreparations["TestSetupByName"]
}

// Three machines lose power, and unlock each other as they start one by one. Then one is stolen.
func TestEncryptedSite(t *testing.T) {
	s := newShop(t, 3, "--encrypt")
	all := s.machines(3)
	interruptFormat(all[0])
	for _, v := range all {
		v.on()
	}
	all[0].await("the format was interrupted")
	a := s.login(all[0])
	a.awaitOutput(allEnrolled, "cluster", "encryption")
	wantMatch(t, a.run("cluster", "encryption"), "adiantum")
	s.plant(all[0], a)
	stolenID := a.at(all[2]).nodeID()
	s.write(all[0])
	cutAll(all...)
	for _, v := range all {
		s.wantHidden(v.Disk())
	}
	all[0].on()
	all[0].await("the data partition is locked")
	all[1].on()
	all[1].await("unlocked by node")
	all[0].await("unlocked by node")
	s.verify(all[1])
	t.Log("two machines serve all records without the third")
	all[2].on()
	s.verify(all[2])
	cutAll(all[2])
	steal(s, a, all[2], stolenID)
}

// interruptFormat starts a new machine, and cuts its power while it formats the data partition.
func interruptFormat(v *vm) {
	const mark, markAt = "cairn is formatting", 1024
	v.on()
	v.await("encryption: formatting")
	eventually(v.t, "see the format begin", func() error {
		shown := make([]byte, len(mark))
		if _, err := lastPartition(v.t, v.Disk()).ReadAt(shown, markAt); string(shown) != mark {
			return fmt.Errorf("got %q, %v", shown, err)
		}
		return nil
	})
	cutAll(v)
}

func steal(s *shop, a *admin, v *vm, id string) {
	t := s.t
	tap := fmt.Sprint("tap", netip.MustParseAddr(v.Address).As4()[3]-100)
	run(t, "ip", "link", "add", "elsewhere", "up", "type", "bridge")
	run(t, "ip", "link", "set", tap, "master", "elsewhere")
	thief := newShop(t, 1, "--encrypt")
	s.putOnCard(v.Disk(), "cairn.toml", thief.settings)
	v.on()
	wantMatch(t, v.await(lockedLine), "does not respond.*does not respond.*cairn.toml on its card is ignored")

	// At home, but unable to ask: the peers report it.
	run(t, "nft", "add table bridge theft; add chain bridge theft in { type filter hook prerouting priority 0; }; "+
		"add rule bridge theft in iifname "+tap+" tcp dport 9602 drop")
	run(t, "ip", "link", "set", tap, "master", "lan")
	a.awaitOutput("node "+id+" is on, but locked", "doctor")
	wantMatch(t, a.run("cluster", "evict", id), "no node can unlock it any more")
	run(t, "nft", "delete table bridge theft")
	asker := &admin{t: t, flags: []string{"--http", v.Address, "--secret-file", s.path("cairn.toml")}}
	asker.awaitOutput("it is locked: .*has deleted its key.*has deleted its key", "machine", "status")
	wantMatch(t, fmt.Sprint(thief.unlock(v, "key")), "the key was not sent")
	if v.reported("unlocked by") > 0 || box.Ready(v.Address+":9600") {
		t.Fatal("the evicted machine is unlocked")
	}
	s.wantHidden(v.Disk())
	check(t, s.unlock(v, "cairn.toml"))
	v.await("accepts files on its card only with")
}

// The fourth machine is an observer, so the cluster has a quorum without it and the stolen one.
func TestEvictionWhileAPeerIsOffline(t *testing.T) {
	s := newShop(t, 3, "--encrypt")
	all := s.machines(3)
	for _, v := range all {
		v.on()
	}
	a := s.login(all[0])
	a.awaitOutput(allEnrolled, "cluster", "encryption")
	run(t, "cairn", "cluster", "encryption", "new-key", s.path("other-key"))
	s.settings = strings.Replace(s.settings, s.read("key"), s.read("other-key"), 1)
	stolen, offline := all[2], s.machines(1)[0]
	offline.on()
	offline.serves()
	a.awaitOutput(`(?s)(node \d+ or node \d+ or node \d+.*){4}`, "cluster", "encryption")
	stolenID, offlineID := a.at(stolen).nodeID(), a.at(offline).nodeID()
	a.awaitOutput("another opens node "+offlineID, "doctor")
	cutAll(stolen, offline)
	a.awaitOutput("2 of 3 voters are online", "doctor")
	pending := "have not deleted their unlock keys: " + offlineID + "."
	a.refused(pending, "cluster", "evict", stolenID)
	a.awaitOutput("unlock keys remain on node "+offlineID, "doctor")
	a.refused("still in the cluster", "cluster", "encryption", "forget", offlineID)
	a.run("cluster", "encryption", "forget", stolenID)
	wantMatch(t, a.run("cluster", "encryption"), pending)
	offline.on()
	offline.serves()
	a.awaitOutput(`"revocations": ?\[\]`, "cluster", "encryption", "--json")
	stolen.on()
	wantMatch(t, stolen.await(lockedLine), "(has deleted its key.*){3}")
}

// A plain cluster is converted while it serves. Its disks are also the control for the search.
func TestEncryptionOfARunningCluster(t *testing.T) {
	s := newShop(t, 3)
	all := s.machines(3)
	for _, v := range all {
		v.on()
	}
	a := s.login(all[0])
	s.plant(all[0], a)
	s.write(all[0])
	for _, v := range all {
		if found := s.found(v.Disk()); len(found) != len(s.planted) {
			t.Errorf("a plain disk has only %q of %q", found, s.planted)
		}
	}
	run(t, "cairn", "cluster", "encryption", "new-key", s.path("key"))
	s.planted["recovery key"] = s.read("key")
	_, err := a.try("machine", "settings", s.file("new.toml", s.settings+fmt.Sprintf("[encryption]\nrecovery-key = %q\n", s.read("key"))))
	wantMatch(t, fmt.Sprint(err), "cannot be added to a machine that has data")
	_, err = a.try("cluster", "encryption", "finish")
	wantMatch(t, fmt.Sprint(err), "is not encrypted")
	checkRecords := keepProducing(t, all)
	for i, v := range all {
		converted, other := make(chan error, 1), all[(i+1)%3]
		go func() {
			_, err := a.at(v).try("machine", "encrypt", "--recovery-key-file", s.path("key"))
			converted <- err
		}()
		eventually(t, "the format begins", func() error {
			if len(converted) > 0 {
				t.Fatal(<-converted)
			}
			if v.reported("encryption: formatting") == 0 {
				return errors.New("it has not")
			}
			return nil
		})
		run(t, "cairn", "produce", "sales", fmt.Sprint("during ", i), "--address", other.Address)
		if i == 0 {
			_, err = a.at(other).try("machine", "encrypt", "--recovery-key-file", s.path("key"))
			wantMatch(t, fmt.Sprint(err), "is offline|under-replicated")
		}
		check(t, <-converted)
		s.wantHidden(v.Disk())
		t.Log(a.run("cluster", "encryption"))
	}
	checkRecords()
	s.verify(all[0])
	wantMatch(t, run(t, "cairn", "consume", "sales", "--from-beginning", "-n", "4", "--address", all[0].Address), "(?s)4000-1234.*during 0.*during 1.*during 2")
	a.awaitOutput(allEnrolled, "cluster", "encryption")
	a.awaitOutput("the join secret was once on a plain disk", "doctor")
	wantMatch(t, a.run("cluster", "encryption", "finish"), "(?s)Replaced the join secret.*Created a new CA")
	if strings.Contains(a.run("cluster", "secret"), s.planted["join secret"]) {
		t.Error("the join secret is unchanged")
	}
	for _, step := range []string{"--overlap", "--finish"} {
		a.run("security", "rotate-ca", step, "--save-ca", all[0].dir+"/ca.pem")
	}
	a.awaitOutput(`"old_join_secret": ?false,\s*"old_ca": ?false`, "cluster", "encryption", "--json")
}

// A single machine with a TPM goes through a change of its firmware's keys, a new recovery key, a data
// disk, a refused update and resets.
func TestEncryptedDiskWithTPM(t *testing.T) {
	t.Parallel()
	s, ssd := newShop(t, 1, "--tpm"), blank(gigabyte/2)
	options, power := softwareTPM(t)
	v := newVM(t, machine.Config{
		Disk: flashed(t, s.settings), More: append(options, "-cpu", "Westmere"), Drives: []*machine.Drive{usb("ssd", ssd)},
	})
	boot := func(text string) string { cutAll(v); power(); v.on(); return v.await(text) }
	boot("cipher=aes-xts-plain64")
	a := s.login(v)
	wantMatch(t, a.run("cluster", "encryption"), "unlocks with its TPM")
	s.plant(v, a)
	s.write(v)

	run(t, "cairn", "cluster", "encryption", "new-key", s.path("new-key"))
	s.planted["new recovery key"] = s.read("new-key")
	a.run("machine", "settings", s.file("new.toml", strings.Replace(s.settings, s.read("key"), s.read("new-key"), 1)))
	a.awaitOutput("the settings are confirmed\n", "machine", "confirm")
	a.run("machine", "data-disk", "ssd")
	v.await("move: done")
	s.verify(v)

	cutAll(v)
	s.wantHidden(v.Disk())
	wantNoKeys(t, v.Disk())
	s.wantHidden(ssd)
	openWithCryptsetup(s, ssd)
	// The firmware gets Microsoft's db and dbx. Without a platform key, it measures but does not enforce them.
	variables := owner{t, "/usr/share/OVMF"}.read("OVMF_VARS_4M.ms.fd")
	owner{t, v.dir}.file("variables", strings.ReplaceAll(variables, "P\x00K\x00\x00\x00", "X\x00K\x00\x00\x00"))
	wantMatch(t, boot(lockedLine), "PCR 7")
	wantMatch(t, fmt.Sprint(s.unlock(v, "key")), "the key was not sent")
	check(t, s.unlock(v, "new-key"))
	v.await("sealed the key with the TPM")
	cutAll(v)
	s.putOnCard(v.Disk(), "cairn.toml", managed(t))
	t.Log(boot("unlocked by the TPM"))
	s.verify(v)
	wantMatch(t, a.run("machine", "settings"), s.planted["join secret"])
	a.awaitOutput("on the card was refused", "doctor")

	_, err := a.try("cluster", "update", updateWithoutEncryption(s))
	wantMatch(t, fmt.Sprint(err), "cannot open an encrypted data partition")

	a.run("machine", "reset", "--keep-settings", "--i-know-that-data-are-lost")
	v.await("the data partition is formatted")
	v.serves()
	if topics := run(t, "cairn", "topic", "list", "--address", v.Address); strings.Contains(topics, "sales") {
		t.Errorf("topics after the reset: %s", topics)
	}
	cutAll(v)
	s.wantHidden(v.Disk())
	s.wantHidden(ssd)
	s.putOnCard(v.Disk(), "factory-reset", "")
	boot("is ready for setup")
	s.planted = map[string]string{"record of keys": "cairnKEY", "header": "SKUL\xba\xbe"}
	s.wantHidden(ssd)
}

func wantNoKeys(t *testing.T, d *disk.Disk) {
	keys, err := io.ReadAll(io.NewSectionReader(lastPartition(t, d), 4096, 8<<20-4096))
	if err != nil || strings.Trim(string(keys), "\x00") != "" {
		t.Errorf("the old disk still has keys (%v)", err)
	}
}

// openWithCryptsetup decrypts a copy of the partition in place, which needs no device mapper.
func openWithCryptsetup(s *shop, d *disk.Disk) {
	t, file := s.t, s.path("partition")
	f, err := os.Create(file)
	check(t, err)
	_, err = io.Copy(f, lastPartition(t, d))
	check(t, errors.Join(err, f.Close()))
	defer os.Remove(file)
	_, err = try(t, "cryptsetup", "open", "--test-passphrase", "--key-file", s.path("key"), file)
	wantMatch(t, fmt.Sprint(err), "No key available")
	run(t, "cryptsetup", "reencrypt", "--decrypt", "--batch-mode", "--force-offline-reencrypt",
		"--header", s.path("header"), "--key-file", s.path("new-key"), file)
	run(t, "e2fsck", "-E", "journal_only", "-p", file)
	run(t, "e2fsck", "-fn", file)
	if found := s.found(diskOf(t, file, d.Size())); len(found) < len(s.planted)-2 { // the old key and the password may be gone
		t.Errorf("the decrypted partition has only %q", found)
	}
}

// updateWithoutEncryption returns a signed update with the manifest of an earlier release.
func updateWithoutEncryption(s *shop) string {
	key, err := bundle.ParseSigner([]byte(owner{s.t, built("")}.read("update.key")))
	check(s.t, err)
	var file strings.Builder
	system := []bundle.Source{{Name: "cairn.efi", Content: strings.NewReader("an earlier system")}}
	check(s.t, bundle.Write(&file, bundle.Manifest{Version: "0.1.0", Board: "amd64"}, system, key))
	return s.file("old.update", file.String())
}

// Two machines are encrypted in the browser, and one loses power right after its claim. Later, one starts
// alone, and both come back at other addresses.
func TestEncryptionInBrowser(t *testing.T) {
	s, all := &shop{owner: owner{t, scratch(t)}}, plainMachines(t, built("cairn-amd64.img"), 2)
	wait := s.browse(task{"name": "encrypt", "url": "http://" + all[0].Address, "machines": screens(all)})
	all[1].await("encryption: formatting")
	cutAll(all[1])
	all[1].on()
	wait()
	cutAll(all...)
	secret := setting(s.read("cairn-recovery.toml"), "secret")
	s.planted = map[string]string{"join secret": secret, "recovery key": s.read("cairn-recovery-key.txt"), "password": "of $the owner"}
	for _, v := range all {
		s.wantHidden(v.Disk())
	}
	all[0].on()
	all[0].await("enter the recovery key at")
	s.browse(task{"name": "unlock", "url": "https://" + all[0].Address + ":9600/ui/", "secret": secret})()
	all[0].await("unlocked by the recovery key")
	cutAll(all[0])
	for i, v := range all {
		all[i] = newVM(t, machine.Config{Disk: v.Disk()})
		all[i].on()
	}
	for _, v := range all {
		v.await("unlocked by node")
		v.serves()
	}
}

package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/control/doctor"
	"cairn/engine/ensemble/spool"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/settings"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/envelope"
)

// restoreTimeout is longer than any restore. An upload that stalls fails much sooner.
const restoreTimeout = 30 * 24 * time.Hour

const (
	// The restore of a single topic is running, or was interrupted. It is bad after a day.
	// Grade: note or bad.
	codeTopicRestoreUnfinished doctor.Code = "topic-restore-unfinished"
)

const (
	backupType = "application/octet-stream"
	adminOnly  = "It needs an admin or the Unix socket, even in a cluster without users."
)

func (n routes) addBackupRoutes(t *route.Table) {
	route.HandleDownload(t, route.Route{
		ID: "downloadBackup", Method: http.MethodPost, Path: "/backup", Tag: "Nodes", Access: route.Admins, Summary: "Download a full backup",
		Description: "The backup holds the CA's private key. The request needs a passphrase, or else unencrypted=true. " + adminOnly,
	}, []string{backupType}, n.backUp)
	route.Handle(t, route.Route{
		ID: "restoreBackup", Method: http.MethodPost, Path: "/restore", Tag: "Nodes", Access: route.Admins, Summary: "Restore a full backup into a cluster without topics",
		Description:  "The backup must not be encrypted. After a failure, Kafka clients may be refused until the restore is repeated or canceled. " + adminOnly,
		BodyBytesMax: math.MaxInt64, Timeout: restoreTimeout, Consumes: []string{backupType},
	}, n.restore)
	route.Handle(t, route.Route{
		ID: "inspectBackup", Method: http.MethodPost, Path: "/restore/contents", Tag: "Nodes", Access: route.Admins, Summary: "Verify a full backup, and list its topics",
		Description:  "Changes nothing. " + adminOnly,
		BodyBytesMax: math.MaxInt64, Timeout: restoreTimeout, Consumes: []string{backupType},
	}, n.inspectBackup)
	route.Handle(t, route.Route{
		ID: "restoreTopic", Method: http.MethodPost, Path: "/restore/topic", Tag: "Nodes", Access: route.Admins, Summary: "Restore one topic of a full backup as a new topic",
		Description:  "An encrypted backup needs its passphrase or private key. Records keep their offsets, and the new topic has no retention limit. " + adminOnly,
		BodyBytesMax: math.MaxInt64, Timeout: restoreTimeout, Consumes: []string{backupType},
	}, n.restoreTopic)
	n.addImportRoutes(t)
	route.Handle(t, route.Route{
		ID: "cancelRestore", Method: http.MethodDelete, Path: "/restore", Tag: "Nodes", Access: route.Admins, Summary: "Cancel an unfinished restore, and delete its topics",
		Description: adminOnly, Timeout: restoreTimeout,
	}, n.cancelRestore)
}

// adminAddress returns the caller's address, or an error unless the caller has the admin role. A
// backup holds the CA's private key and a restore replaces that key, so being local is not enough.
func adminAddress(ctx context.Context) (string, error) {
	caller := route.CallerOf(ctx)
	if caller.Role != auth.Admin {
		return "", route.Errorf(http.StatusForbidden, "forbidden", "a full backup or restore requires an admin: create a user with the role admin, or use the Unix socket")
	}
	return caller.Address.String(), nil
}

type backupInput struct {
	Passphrase  string `header:"X-Cairn-Passphrase" doc:"Encrypt the backup with this passphrase of at least 12 characters, which is percent-encoded."`
	Unencrypted bool   `query:"unencrypted" doc:"Send the backup without encryption, although it holds secrets."`
}

func (in *backupInput) encryption() (envelope.Encryption, error) {
	if in.Unencrypted == (in.Passphrase != "") {
		return envelope.Encryption{}, errors.New("a backup holds the CA's private key: send either the header X-Cairn-Passphrase or unencrypted=true")
	}
	if in.Unencrypted {
		return envelope.Encryption{}, nil
	}
	passphrase, err := url.PathUnescape(in.Passphrase)
	if err != nil { // the error would quote a part of the passphrase
		return envelope.Encryption{}, errors.New("the passphrase is not percent-encoded")
	}
	return envelope.WithPassphrase(strings.TrimSpace(passphrase)) // as `cairn restore` reads it
}

func (n routes) backUp(ctx context.Context, in *backupInput, out *route.Download) error {
	remote, err := adminAddress(ctx)
	if err != nil {
		return err
	}
	encryption, err := in.encryption()
	if err != nil {
		return route.Invalid("%v", err)
	}
	out.Start(backupType, fmt.Sprintf("backup-%s.cairn", n.Clock.Now().Wall.UTC().Format(time.DateOnly)))
	return problemOf(n.Backups.Write(ctx, out, encryption, remote))
}

// Measurements has what a client has measured of the records that it uploads.
type Measurements struct {
	Bytes   int64  `query:"bytes" minimum:"0" doc:"The size of the records to restore, so that what cannot fit is refused before any change."`
	Details string `header:"X-Cairn-Sizes" doc:"The sizes of the largest partitions and of the schemas, as cairn restore sends them."`
}

func (in *Measurements) sizes(batchBytesMax int64) (archive.Sizes, error) {
	s := archive.Sizes{Bytes: in.Bytes, BatchBytesMax: batchBytesMax}
	if err := s.SetDetails(in.Details); err != nil {
		return s, route.Invalid("the header %s is invalid: %v", archive.SizesHeader, err)
	}
	return s, nil
}

type restoreInput struct {
	KeepExpired   bool `query:"keep_expired" doc:"Set retention.ms=-1 on the topics, so that the records never expire."`
	ReplaceZnodes bool `query:"replace_znodes" doc:"Delete or overwrite the znodes that are not as in the backup, instead of failing with znodes_differ."`
	Measurements
	BatchBytesMax int64 `query:"batch_bytes_max" minimum:"0" doc:"The size of the largest batch, for the same purpose."`
	RawBody       io.Reader
}

func (n routes) restore(ctx context.Context, in *restoreInput) (out v1.RestoreResult, _ error) {
	remote, err := adminAddress(ctx)
	if err != nil {
		return out, err
	}
	in.Bytes = cmp.Or(in.Bytes, route.BodyBytesOf(ctx)) // the file is larger than its records
	sizes, err := in.sizes(in.BatchBytesMax)
	if err != nil {
		return out, err
	}
	out.Notes, err = n.Backups.Restore(ctx, in.RawBody, sizes, in.KeepExpired, in.ReplaceZnodes, remote)
	if errors.Is(err, spool.ErrLosesZnodes) {
		return out, route.Errorf(http.StatusConflict, "znodes_differ", "%v", err)
	}
	return out, problemOf(err)
}

type restoreTopicInput struct {
	Topic string `query:"topic" required:"true" doc:"The topic's name in the backup."`
	As    string `query:"as" required:"true" doc:"The name of the new topic."`
	Measurements
	BatchBytesMax int64 `query:"batch_bytes_max" minimum:"0" doc:"The size of the largest batch, for the same purpose."`
	Upload
}

func (n routes) restoreTopic(ctx context.Context, in *restoreTopicInput) (out v1.RestoreResult, _ error) {
	remote, err := adminAddress(ctx)
	if err != nil {
		return out, err
	}
	if err := settings.CheckTopic(in.As); err != nil {
		return out, route.Invalid("%.400s", err.Error())
	}
	if in.Details == "" { // a client that has measured the topic may have found it empty
		in.Bytes = cmp.Or(in.Bytes, route.BodyBytesOf(ctx)) // the file is larger than the topic's records
	}
	sizes, err := in.sizes(in.BatchBytesMax)
	if err != nil {
		return out, err
	}
	file, err := n.content(&in.Upload)
	if err != nil {
		return out, err
	}
	out.Notes, err = n.Backups.RestoreTopic(ctx, file, in.Topic, in.As, sizes, remote)
	return out, problemOf(err)
}

func (n routes) unfinishedTopics() (findings []doctor.Finding) {
	for _, name := range n.Backups.UnfinishedTopics() {
		findings = append(findings, doctor.Finding{Grade: doctor.Note, Code: codeTopicRestoreUnfinished, Subject: "topic/" + name, BadAfter: doctor.Deliberate,
			Text: "topic " + name + " is only partly restored, and refuses producers; unless `cairn restore --topic` is still running, repeat it or delete the topic"})
	}
	return findings
}

func (n routes) cancelRestore(ctx context.Context, _ *struct{}) (route.None, error) {
	remote, err := adminAddress(ctx)
	if err == nil {
		err = n.Backups.CancelRestore(ctx, remote)
	}
	return route.None{}, problemOf(err)
}

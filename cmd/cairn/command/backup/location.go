package backup

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/znode"
	"cairn/engine/services"
	"cairn/engine/storage/backup/objects"
	"cairn/engine/storage/backup/series"
	"cairn/platform/vfs"
)

const (
	// objectTimeout limits the reading of one file. A bucket's requests end sooner without
	// progress.
	objectTimeout = 30 * time.Minute
	// outageMax is how long a request to a bucket is retried. It outlasts an outage of 15 minutes.
	outageMax = 20 * time.Minute
	// bucketRequests is how many requests are in flight. A year of hourly runs can need 17,500.
	bucketRequests = 32
	// connectionsMax keeps the connections of parallel downloads open.
	connectionsMax = 64
)

const locationHelp = "LOCATION is the directory or the URL of a backup connector. A URL needs the variables\n" +
	"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and may need AWS_REGION, AWS_SESSION_TOKEN or, for a\n" +
	"private CA, SSL_CERT_FILE."

func addRepositoryFlags(c *cobra.Command) {
	c.Flags().String("series", "", "use only the series of scheduled backups with this name (see cairn backup list)")
	c.Flags().Var(new(fileNames), "signing-key-file", "accept only scheduled backups that were signed with a key in this file, which has a signing.key or is from cairn backup keygen; can be repeated")
}

func addUnsignedFlag(c *cobra.Command) {
	c.Flags().Bool("allow-unsigned", false, "accept scheduled backups without checking their signatures, even though they may be forged")
}

// requireSignatures makes a repository accept only the runs that the identities' signing keys have
// signed, unless a flag chooses otherwise.
func requireSignatures(c *cobra.Command, r *series.Repository, keys backupfile.Keys) {
	if allow, _ := c.Flags().GetBool("allow-unsigned"); allow {
		r.SigningKeys = nil
	} else if len(r.SigningKeys) == 0 {
		r.SigningKeys = keys.Signing
	}
}

// repositoryOf returns the scheduled backups at a location.
func repositoryOf(c *cobra.Command, location string) (r *series.Repository, err error) {
	if strings.Contains(location, "://") {
		r, err = bucketAt(c, location)
	} else if location, err = filepath.Abs(location); err == nil {
		r = &series.Repository{Store: objects.NewDirectory(vfs.OS(), location, objectTimeout), EmptyTree: emptyTree}
	}
	if err != nil {
		return nil, cli.Usage("%w", err)
	}
	r.Series, _ = c.Flags().GetString("series")
	for _, file := range *c.Flags().Lookup("signing-key-file").Value.(*fileNames) {
		keys, err := backupfile.ReadSigningKeys(file)
		if err != nil {
			return nil, cli.Usage("--signing-key-file: %w", err)
		}
		r.SigningKeys = append(r.SigningKeys, keys...)
	}
	return r, nil
}

func bucketAt(c *cobra.Command, url string) (*series.Repository, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DisableCompression, transport.MaxIdleConnsPerHost = true, connectionsMax
	bucket := objects.BucketConfig{
		URL: url, Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")), Transport: transport, Timeout: objectTimeout,
		AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: os.Getenv("AWS_SESSION_TOKEN"),
		OutageMax: outageMax, Waiting: func(cause error, waited time.Duration) {
			cli.Note(c, "waiting for the bucket, which has been failing for %v: %v; retrying for up to %.0f minutes", waited.Round(time.Second), cause, outageMax.Minutes())
		},
	}
	if bucket.AccessKey == "" || bucket.SecretKey == "" {
		return nil, errors.New("a bucket needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	store, err := services.OpenBucket(bucket)
	if err != nil {
		return nil, err
	}
	return &series.Repository{Store: store, Requests: bucketRequests, EmptyTree: emptyTree}, nil
}

// emptyTree returns a backup of znodes that consist of the root.
func emptyTree() (io.Reader, error) {
	b, encoded := znode.NewBackup(1, 0), new(bytes.Buffer)
	if err := b.Add(znode.Node{Path: "/", Kind: znode.Persistent}); err != nil {
		return nil, err
	}
	return encoded, dump.Write(encoded, b)
}

// explainBucketTLS replaces a certificate error, which cli.Advice would attribute to a node.
func explainBucketTLS(err error) error {
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return errors.New(err.Error() + "; check the URL and the clock, and for a private CA, set SSL_CERT_FILE to its certificate")
	}
	return err
}

// noteVersioning says if deleting frees no space, and reports whether that is so.
func noteVersioning(c *cobra.Command, r *series.Repository, out cli.Printer) bool {
	versioned := r.Versioned(c.Context())
	if versioned {
		out.Line("The bucket has versioning, so deleting frees no space until a lifecycle rule expires the noncurrent versions.")
	}
	return versioned
}

// fileNames is a flag that may be repeated. It keeps the type that it had as a single name.
type fileNames []string

// Set implements pflag.Value.
func (f *fileNames) Set(name string) error {
	*f = append(*f, name)
	return nil
}

// String implements pflag.Value.
func (f *fileNames) String() string { return strings.Join(*f, ",") }

// Type implements pflag.Value.
func (*fileNames) Type() string { return "string" }

// repositoryCommand is the work of a command whose argument is a location.
type repositoryCommand = func(*series.Repository, cli.Printer) error

// reportingOtherKeys lets a command that changes nothing also read the runs that no given key has
// signed. It then fails and names them, because they may be forged.
func reportingOtherKeys(run repositoryCommand) repositoryCommand {
	return func(r *series.Repository, out cli.Printer) error {
		var mu sync.Mutex // protects others
		others := map[string][]int64{}
		r.OnOtherKey = func(series string, number int64) {
			mu.Lock()
			defer mu.Unlock()
			others[series] = append(others[series], number)
		}
		err := run(r, out)
		if len(others) == 0 {
			return err
		}
		var list []string
		for _, series := range slices.Sorted(maps.Keys(others)) {
			list = append(list, describeRuns(others[series])+" of series "+series)
		}
		return errors.Join(err, fmt.Errorf("another signing key, or none, has signed %s: if signing.key has changed, "+
			"repeat --signing-key-file with the other key; otherwise they may be forged", strings.Join(list, "; ")))
	}
}

// describeRuns returns a text such as "runs 1-17, 20".
func describeRuns(numbers []int64) string {
	const spansMax = 10
	numbers = slices.Compact(slices.Sorted(slices.Values(numbers)))
	if len(numbers) == 1 {
		return fmt.Sprint("run ", numbers[0])
	}
	var spans []string
	for len(numbers) > 0 && len(spans) < spansMax {
		n, span := 1, fmt.Sprint(numbers[0])
		for n < len(numbers) && numbers[n] == numbers[0]+int64(n) {
			n++
		}
		if n > 1 {
			span += fmt.Sprint("-", numbers[n-1])
		}
		spans, numbers = append(spans, span), numbers[n:]
	}
	if len(numbers) > 0 {
		spans = append(spans, fmt.Sprintf("and %d more", len(numbers)))
	}
	return "runs " + strings.Join(spans, ", ")
}

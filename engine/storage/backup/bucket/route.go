package bucket

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"cairn/engine/storage/backup/objects"
)

// The S3 client cannot address the root of a host. For a bucket in the host name it gets these
// placeholders, which hostTransport replaces.
const (
	placeholderHost   = "bucket.invalid"
	placeholderBucket = "root"
)

// providerHost matches a bucket in front of an endpoint that the S3 client would rewrite.
var providerHost = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^.+\.(s3[.-][a-z0-9.-]*amazonaws\.com(?:\.cn)?|oss-[a-z0-9-]+\.aliyuncs\.com)$`)
})

// route is one reading of a URL.
type route struct {
	client         *minio.Core
	bucket, prefix string
}

// ParseURL checks BucketConfig.URL, and returns it with a clean path. Its errors do not quote the
// text, which may hold a secret.
func ParseURL(text string) (*url.URL, error) {
	const form = "https://HOST/BUCKET/PREFIX or https://BUCKET.HOST/PREFIX, such as https://s3.eu-west-1.amazonaws.com/backups/shop7"
	u, err := url.Parse(strings.TrimSpace(text))
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		return nil, errors.New("expected " + form)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return nil, errors.New("the URL must not contain credentials, a query or a fragment")
	}
	u.Path, u.RawPath = path.Clean("/"+u.Path), ""
	if !pathMayHaveBucket(u) && !hostMayHaveBucket(u) {
		return nil, errors.New("the URL's path does not begin with a valid bucket name; expected " + form)
	}
	return u, nil
}

// providerEndpoint returns the endpoint behind the bucket's name in a provider's host name, or "".
func providerEndpoint(u *url.URL) string {
	match := providerHost().FindStringSubmatch(u.Hostname())
	if match == nil || s3utils.IsAmazonPrivateLinkEndpoint(*u) || s3utils.IsAmazonOutpostsEndpoint(*u) {
		return ""
	}
	return match[1]
}

func pathMayHaveBucket(u *url.URL) bool {
	name, _, _ := strings.Cut(u.Path[1:], "/")
	return s3utils.CheckValidBucketName(name) == nil && providerEndpoint(u) == ""
}

// hostMayHaveBucket is true for most hosts, because an alias or a proxy can stand for a bucket.
func hostMayHaveBucket(u *url.URL) bool {
	host := u.Hostname()
	if providerEndpoint(u) != "" || net.ParseIP(host) != nil {
		return true
	}
	return !strings.HasPrefix(host, "s3.") && !s3utils.IsVirtualHostSupported(*u, "")
}

// regionOf returns the region in an AWS host name, or "".
func regionOf(u *url.URL) string {
	if endpoint := providerEndpoint(u); endpoint != "" {
		u = &url.URL{Host: endpoint}
	}
	return s3utils.GetRegionFromURL(*u)
}

func (b *Bucket) addRoutes(u *url.URL) (err error) {
	options := minio.Options{
		Creds: credentials.NewStaticV4(b.cfg.AccessKey, b.cfg.SecretKey, b.cfg.SessionToken), Secure: u.Scheme == "https",
		Region: b.cfg.Region, Transport: observer{b}, MaxRetries: 1, // Bucket.retry repeats requests
	}
	if pathMayHaveBucket(u) {
		b.byPath = new(route)
		b.byPath.bucket, b.byPath.prefix, _ = strings.Cut(u.Path[1:], "/")
		if b.byPath.client, err = minio.NewCore(u.Host, &options); err != nil {
			return err
		}
	}
	if hostMayHaveBucket(u) {
		defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
		options.Transport = hostTransport{strings.TrimSuffix(u.Host, defaultPort), &b.cfg, observer{b}}
		b.byHost = &route{bucket: placeholderBucket, prefix: u.Path[1:]}
		b.byHost.client, err = minio.NewCore(placeholderHost, &options)
	}
	return err
}

// hostTransport sends the requests for the placeholders to the root of a host.
type hostTransport struct {
	host string
	cfg  *objects.BucketConfig
	next http.RoundTripper
}

// RoundTrip implements http.RoundTripper. The signature covers the host and the path, so it signs
// again.
func (t hostTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = t.host, t.host
	r.URL.Path = strings.TrimPrefix(r.URL.Path, "/"+placeholderBucket)
	r.URL.RawPath = s3utils.EncodePath(r.URL.Path)
	return t.next.RoundTrip(signer.SignV4(*r, t.cfg.AccessKey, t.cfg.SecretKey, t.cfg.SessionToken, t.cfg.Region))
}

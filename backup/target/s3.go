package target

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"io"
	"net/http"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"dfs/internal/base/errors"
)

type s3Target struct {
	core           *minio.Core
	transport      *http.Transport
	bucket, prefix string
	secrets        []string
}

func openS3(ctx context.Context, a Address, o Options, l *link) (Target, error) {
	c := o.Credentials
	u, err := c.parseEndpoint()
	if err != nil {
		return nil, err
	}
	t := &s3Target{bucket: a.Host, prefix: a.Path, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: l.dial, MaxIdleConnsPerHost: 16, DisableCompression: true,
		IdleConnTimeout: l.patience / 2,
	}}
	t.secrets = []string{c.SessionToken, c.SecretKey}
	if len(c.CABundle) > 0 {
		t.transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !t.transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(c.CABundle) {
			return nil, errors.New(errors.KindInvalid, "AWS_CA_BUNDLE holds no certificate in PEM format")
		}
	}
	if t.core, err = minio.NewCore(u.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(c.AccessKey, c.SecretKey, c.SessionToken),
		Secure: u.Scheme == "https", Region: c.Region, Transport: replyChecker{t.transport}, MaxRetries: 1,
	}); err != nil {
		return nil, err
	}
	if _, err = t.List(ctx, "."); o.Create && errors.Is(err, errors.KindNotExist) {
		err = t.changeFailure(ctx, t.bucket, t.core.MakeBucket(ctx, t.bucket, minio.MakeBucketOptions{Region: c.Region}))
	}
	if err != nil {
		t.Close()
	}
	return t, err
}

func (t *s3Target) Put(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data) // the one checksum that every server verifies
	_, err := t.core.PutObject(ctx, t.bucket, path.Join(t.prefix, name), bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
	if reply := minio.ToErrorResponse(err); isFull(reply) {
		return errors.New(errors.KindNoSpace, "%s: %s", name, t.quote(reply))
	}
	return t.changeFailure(ctx, name, err)
}

// Get continues a download that breaks off. So a bad link makes progress, and only a bad block fails again and again.
func (t *s3Target) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, version, err := t.download(ctx, name, offset, length)
	for part := data; err != nil && len(part) > 0; {
		var current string
		done := int64(len(data))
		part, current, err = t.download(ctx, name, offset+done, length-done)
		if replied := err == nil || len(part) > 0; replied && current != version {
			return nil, errors.New(errors.KindUnavailable, "%s was replaced while it was read", name)
		}
		data = append(data, part...)
	}
	switch reply := minio.ToErrorResponse(err); {
	case err == nil:
		return data, nil
	case errors.Is(err, errors.KindNotSupported):
		return nil, err
	case reply.Code == "InvalidObjectState":
		return nil, t.archived(ctx, name, reply)
	case mayBeDamage(err):
		return nil, ambiguous{t.failure(name, err)}
	}
	return nil, t.objectFailure(ctx, name, err)
}

// download makes one request. After an error, data is what has arrived.
func (t *s3Target) download(ctx context.Context, name string, offset, length int64) (data []byte, etag string, _ error) {
	var o minio.GetObjectOptions
	if err := o.SetRange(offset, offset+length-1); err != nil {
		return nil, "", err
	}
	body, info, header, err := t.core.GetObject(ctx, t.bucket, path.Join(t.prefix, name), o)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return nil, "", nil
	} else if err != nil {
		return nil, "", err
	}
	defer func() { _ = body.Close() }() // only read
	if info.Size < 0 || offset > 0 && info.Size > 0 && header.Get("Content-Range") == "" {
		return nil, "", errors.New(errors.KindNotSupported, "%s: the server does not reply with the requested range", name)
	}
	data = make([]byte, min(length, info.Size))
	n, err := io.ReadFull(body, data)
	return data[:n], info.ETag, err
}

// find looks an object up in a listing.
func (t *s3Target) find(ctx context.Context, name string) (minio.ObjectInfo, error) {
	key := path.Join(t.prefix, name)
	for o := range t.core.ListObjectsIter(ctx, t.bucket, minio.ListObjectsOptions{Prefix: key}) {
		if o.Err != nil || o.Key == key {
			return o, t.failure(name, o.Err)
		}
	}
	return minio.ObjectInfo{}, cmp.Or(ctx.Err(), errors.New(errors.KindNotExist, "%s does not exist", name))
}

func (t *s3Target) List(ctx context.Context, dir string) (list []Object, _ error) {
	prefix := strings.TrimPrefix(path.Join(t.prefix, dir)+"/", "./")
	for o := range t.core.ListObjectsIter(ctx, t.bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if o.Err != nil {
			return nil, t.failure("listing "+cmp.Or(prefix, "the bucket"), o.Err)
		}
		if name := strings.TrimPrefix(o.Key, prefix); name != "" {
			list = append(list, Object{path.Join(dir, name), strings.HasSuffix(name, "/"), o.Size, o.LastModified})
		}
	}
	return list, ctx.Err() // a cancelled listing just ends
}

func (t *s3Target) Delete(ctx context.Context, name string) error {
	err := t.core.RemoveObject(ctx, t.bucket, path.Join(t.prefix, name), minio.RemoveObjectOptions{})
	if isDenied(minio.ToErrorResponse(err)) {
		return t.changeFailure(ctx, name, err)
	}
	return t.objectFailure(ctx, name, err)
}

func (t *s3Target) Close() { t.transport.CloseIdleConnections() }

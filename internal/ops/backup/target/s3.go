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
	"net/url"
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
}

func openS3(ctx context.Context, a Address, o Options, l *link) (Target, error) {
	c := o.Credentials
	u, err := url.Parse(c.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || len(u.Path) > 1 {
		return nil, errors.New(errors.KindInvalid, "AWS_ENDPOINT_URL must look like https://host or http://host:port")
	}
	t := &s3Target{bucket: a.Host, prefix: a.Path, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: l.dial, MaxIdleConnsPerHost: 16, DisableCompression: true,
		IdleConnTimeout: l.patience / 2,
	}}
	if len(c.CABundle) > 0 {
		t.transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !t.transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(c.CABundle) {
			return nil, errors.New(errors.KindInvalid, "AWS_CA_BUNDLE holds no certificate in PEM format")
		}
	}
	if t.core, err = minio.NewCore(u.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(c.AccessKey, c.SecretKey, c.SessionToken),
		Secure: u.Scheme == "https", Region: c.Region, Transport: t.transport, MaxRetries: 1,
	}); err != nil {
		return nil, err
	}
	if _, err = t.List(ctx, "."); o.Create && errors.Is(err, errors.KindNotExist) {
		err = s3Error(t.bucket, t.core.MakeBucket(ctx, t.bucket, minio.MakeBucketOptions{Region: c.Region}))
	}
	if err != nil {
		t.Close()
	}
	return t, err
}

func s3Error(name string, err error) error {
	if err == nil {
		return nil
	}
	reply, kind := minio.ToErrorResponse(err), errors.KindIO
	switch status := reply.StatusCode; {
	case status == http.StatusInsufficientStorage || strings.Contains(reply.Code, "QuotaExceeded"):
		kind = errors.KindNoSpace
	case reply.Code == "NoSuchKey" || reply.Code == "NoSuchBucket":
		kind = errors.KindNotExist
	case reply.Code == "EntityTooLarge":
		kind = errors.KindFileTooBig
	case status == http.StatusForbidden || status == http.StatusUnauthorized || reply.Code == "XAdminUserNotFound":
		// The server's own text may quote the request, with its session token.
		return errors.New(errors.KindAccess, "the server refuses access (%s); check AWS_ACCESS_KEY_ID, "+
			"AWS_SECRET_ACCESS_KEY, the key's permissions and this machine's clock", reply.Code)
	case status == 0 || status >= http.StatusInternalServerError || status == http.StatusTooManyRequests ||
		status == http.StatusRequestTimeout || reply.Code == "RequestTimeout" || reply.Code == "BadDigest":
		kind = errors.KindUnavailable
	}
	return errors.New(kind, "%s: %w", name, err)
}

func (t *s3Target) Put(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data) // the one checksum that every server verifies
	_, err := t.core.PutObject(ctx, t.bucket, path.Join(t.prefix, name), bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
	return s3Error(name, err)
}

func (t *s3Target) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	var o minio.GetObjectOptions
	if err := o.SetRange(offset, offset+length-1); err != nil {
		return nil, err
	}
	body, info, header, err := t.core.GetObject(ctx, t.bucket, path.Join(t.prefix, name), o)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return nil, nil
	} else if err != nil {
		return nil, s3Error(name, err)
	}
	defer func() { _ = body.Close() }() // only read
	if info.Size < 0 || offset > 0 && info.Size > 0 && header.Get("Content-Range") == "" {
		return nil, errors.New(errors.KindNotSupported, "%s: the server does not reply with the requested range", name)
	}
	data := make([]byte, min(length, info.Size))
	_, err = io.ReadFull(body, data)
	return data, s3Error(name, err)
}

func (t *s3Target) List(ctx context.Context, dir string) (list []Object, _ error) {
	prefix := strings.TrimPrefix(path.Join(t.prefix, dir)+"/", "./")
	for o := range t.core.ListObjectsIter(ctx, t.bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if o.Err != nil {
			return nil, s3Error("listing "+cmp.Or(prefix, "the bucket"), o.Err)
		}
		if name := strings.TrimPrefix(o.Key, prefix); name != "" {
			list = append(list, Object{path.Join(dir, name), strings.HasSuffix(name, "/"), o.Size, o.LastModified})
		}
	}
	return list, ctx.Err() // a cancelled listing just ends
}

func (t *s3Target) Delete(ctx context.Context, name string) error {
	return s3Error(name, t.core.RemoveObject(ctx, t.bucket, path.Join(t.prefix, name), minio.RemoveObjectOptions{}))
}

func (t *s3Target) Close() { t.transport.CloseIdleConnections() }

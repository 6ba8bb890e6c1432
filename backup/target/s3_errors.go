package target

import (
	"context"
	stderrors "errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// S3 has no error code for a quota. Garage and B2 reply with AccessDenied, so only the text tells. Storj has
// the codes StorageLimitExceeded, SegmentsLimitExceeded and BandwidthLimitExceeded.
var (
	capWords     = regexp.MustCompile(`(?i)quota|cap.?exceeded|(storage|segments?|bandwidth).?limit`)
	trafficWords = regexp.MustCompile(`(?i)bandwidth|download|transaction`)
	// resourceName matches the names of users and buckets in a refusal, which may contain any word.
	resourceName = regexp.MustCompile(`arn:\S+`)
	// longToken matches a signature, or a part of a session token.
	longToken = regexp.MustCompile(`[A-Za-z0-9+/=%]{64,}`)
)

func isCapped(reply minio.ErrorResponse) bool {
	if reply.StatusCode == http.StatusInsufficientStorage || strings.Contains(reply.Code, "QuotaExceeded") {
		return true
	}
	return !isTransient(reply) && capWords.MatchString(reason(reply))
}

func reason(reply minio.ErrorResponse) string {
	return reply.Code + " " + resourceName.ReplaceAllString(reply.Message, "")
}

// isFull judges the reply to an upload.
func isFull(reply minio.ErrorResponse) bool {
	return isCapped(reply) && !trafficWords.MatchString(reason(reply))
}

func isTransient(reply minio.ErrorResponse) bool {
	switch reply.StatusCode {
	case http.StatusTooManyRequests, http.StatusRequestTimeout, http.StatusNotFound:
		return true
	}
	return reply.StatusCode >= http.StatusInternalServerError || reply.Code == "RequestTimeout" || reply.Code == "BadDigest"
}

func isDenied(reply minio.ErrorResponse) bool {
	switch reply.Code {
	case "XAdminUserNotFound", "ExpiredToken", "InvalidToken":
		return true
	}
	return reply.StatusCode == http.StatusForbidden || reply.StatusCode == http.StatusUnauthorized
}

// mayBeDamage reports whether servers fail a download in this way when they cannot read the object. One that has begun
// its reply can only hang up, which a proxy may turn into a 502.
func mayBeDamage(err error) bool {
	if failure, ok := stderrors.AsType[net.Error](err); ok && failure.Timeout() {
		return false
	}
	reply := minio.ToErrorResponse(err)
	switch reply.StatusCode {
	case 0:
		return reply.Code == "" // otherwise minio-go has rejected the headers
	case http.StatusInternalServerError, http.StatusBadGateway:
		return true
	}
	return reply.Code == "SlowDownRead"
}

// failure gives an error of minio-go its kind.
func (t *s3Target) failure(what string, err error) error {
	if err == nil {
		return nil
	}
	reply := minio.ToErrorResponse(err)
	kind, advice := errors.KindIO, ""
	switch {
	case reply.StatusCode == 0:
		return errors.New(errors.KindUnavailable, "%s: %w", what, err)
	case reply.Code == minio.NoSuchBucket:
		kind = errors.KindNotExist
	case isCapped(reply):
		kind, advice = errors.KindQuota, "; raise that limit at the provider, or wait until it is reset"
	case reply.Code == minio.EntityTooLarge || reply.StatusCode == http.StatusRequestEntityTooLarge:
		kind = errors.KindFileTooBig
	case isDenied(reply):
		return errors.New(errors.KindAccess, "%s: the server refuses access: %s; check AWS_ACCESS_KEY_ID, "+
			"AWS_SECRET_ACCESS_KEY, the key's permissions and this machine's clock", what, t.quote(reply))
	case isTransient(reply):
		kind = errors.KindUnavailable
	}
	return errors.New(kind, "%s: %s%s", what, t.quote(reply), advice)
}

// changeFailure is failure for a call that changes the bucket. If the server still answers a listing, neither
// the credentials nor the clock have caused a refusal. An unknown code may be another provider's word for "full", so it
// gets KindIO, as a quota does over SFTP.
func (t *s3Target) changeFailure(ctx context.Context, name string, err error) error {
	reply, failure := minio.ToErrorResponse(err), t.failure(name, err)
	if !errors.Is(failure, errors.KindAccess) {
		return failure
	}
	if _, err := t.find(ctx, name); errors.Is(err, errors.KindAccess) {
		return failure
	}
	kind := errors.KindIO
	if reply.Code == minio.AccessDenied {
		kind = errors.KindAccess
	}
	return errors.New(kind, "%s: the server allows reading, but refuses this change: %s; at the provider, check the "+
		"account's limits and bills, and the permission to write and delete", name, t.quote(reply))
}

// objectFailure is failure for a call that may find its object absent. Some proxies replace the body of every 404,
// and a listing then decides.
func (t *s3Target) objectFailure(ctx context.Context, name string, err error) error {
	switch reply := minio.ToErrorResponse(err); {
	case reply.Code == minio.NoSuchKey:
		return errors.New(errors.KindNotExist, "%s: %s", name, t.quote(reply))
	case reply.Code == codeNotS3 && reply.StatusCode == http.StatusNotFound:
		if _, err := t.find(ctx, name); err != nil {
			return err
		}
	}
	return t.failure(name, err)
}

// archived also takes the class from a listing, because it is optional in the reply.
func (t *s3Target) archived(ctx context.Context, name string, reply minio.ErrorResponse) error {
	class := "an archive storage class"
	if o, err := t.find(ctx, name); err == nil && o.StorageClass != "" && o.StorageClass != "STANDARD" {
		class = fmt.Sprintf("the archive storage class %.40s", escape.Name(o.StorageClass))
	}
	return errors.New(errors.KindNotSupported, "%s is in %s: %s; restore the repository's objects at the provider, "+
		"and exempt them from the bucket's lifecycle rules", name, class, t.quote(reply))
}

// quote returns the server's reason as one short line. The reason may repeat the request, with its session token.
func (t *s3Target) quote(reply minio.ErrorResponse) string {
	label, text := "", reply.Code+": "+reply.Message
	if reply.Code == codeNotS3 {
		label, text = "the reply is not from an S3 server: ", reply.Message
	}
	for _, secret := range t.secrets {
		if secret != "" {
			text = strings.NewReplacer(secret, "…", url.QueryEscape(secret), "…").Replace(text)
		}
	}
	text = longToken.ReplaceAllString(text, "…")
	return fmt.Sprintf("%s%.300q", label, strings.Join(strings.Fields(text), " "))
}

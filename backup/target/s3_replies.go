package target

import (
	"bytes"
	"encoding/xml"
	"html"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7"
)

const (
	// codeNotS3 is the error code for a reply of something other than an S3 server, such as a proxy.
	codeNotS3 = "NotS3"
	// checkedBytesMax is how much of a reply is examined.
	checkedBytesMax = 64 << 10
)

var htmlTag = regexp.MustCompile(`<[^>]*>`)

// replyChecker turns replies that are not S3's into S3 errors that keep their text. By itself, minio-go takes any 404
// for a missing key or bucket, and any well-formed page for an empty listing.
type replyChecker struct{ next http.RoundTripper }

func (c replyChecker) RoundTrip(request *http.Request) (*http.Response, error) {
	reply, err := c.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	succeeded := reply.StatusCode < http.StatusMultipleChoices
	listing := request.URL.Query().Has("list-type")
	if succeeded && !listing && !isForeignSuccess(request, reply) {
		return reply, nil
	}
	body := reply.Body
	start, err := io.ReadAll(io.LimitReader(body, checkedBytesMax))
	if err != nil {
		_ = body.Close() // only read
		return nil, err
	}
	if succeeded && listing && isListing(start) {
		reply.Body = readCloser{io.MultiReader(bytes.NewReader(start), body), body}
		return reply, nil
	}
	_ = body.Close() // only read
	document, err := xml.Marshal(errorOf(reply, start))
	if err != nil {
		return nil, err
	}
	if succeeded {
		reply.StatusCode = http.StatusServiceUnavailable
	}
	reply.Body = io.NopCloser(bytes.NewReader(document))
	return reply, nil
}

type readCloser struct {
	io.Reader
	io.Closer
}

// isForeignSuccess recognises a login or maintenance page by its headers.
func isForeignSuccess(request *http.Request, reply *http.Response) bool {
	if reply.Header.Get("X-Amz-Request-Id") != "" {
		return false
	}
	page := strings.HasPrefix(reply.Header.Get("Content-Type"), "text/html") && reply.ContentLength != 0
	upload := request.Header.Get("Content-Type") == "application/octet-stream"
	unconfirmed := upload && reply.Header.Get("ETag") == ""
	return page || unconfirmed
}

func isListing(start []byte) bool {
	decoder := xml.NewDecoder(bytes.NewReader(start))
	for {
		token, err := decoder.Token()
		if err != nil {
			return false
		}
		if root, ok := token.(xml.StartElement); ok {
			return strings.HasPrefix(root.Name.Local, "List") // ListBucketResult, or a server's variant of it
		}
	}
}

func errorOf(reply *http.Response, body []byte) minio.ErrorResponse {
	var e struct{ Code, Message, Region, StorageClass, AccessTier string }
	if xml.Unmarshal(body, &e) != nil || e.Code == "" {
		e.Code = codeNotS3
		if reply.StatusCode == http.StatusForbidden {
			e.Code = minio.AccessDenied // lets minio-go do without the bucket's location
		}
		e.Message = reply.Status + ": " + html.UnescapeString(htmlTag.ReplaceAllString(string(body), " "))
	}
	if class := strings.TrimSpace(e.StorageClass + " " + e.AccessTier); class != "" {
		e.Message += " (" + class + ")"
	}
	return minio.ErrorResponse{Code: e.Code, Message: e.Message, Region: e.Region}
}

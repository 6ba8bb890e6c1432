package davd

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"syscall"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/posixclient"
)

// Clients' own properties are one extended attribute of the file, so they follow it through renames, snapshots and
// backups. Its value is a JSON frame, whose body is a string with a DAV:prop element.
const (
	propertiesAttr     = "user.dfs.webdav"
	propertiesMagic    = "dfs-webdav"
	propertiesVersion  = 1
	propertiesBytesMax = 32 << 10
)

var (
	windowsModified = xml.Name{Space: "urn:schemas-microsoft-com:", Local: "Win32LastModifiedTime"}
	executable      = xml.Name{Space: "http://apache.org/dav/props/", Local: "executable"}
	checksums       = xml.Name{Space: "http://owncloud.org/ns", Local: "checksums"}
	permissions     = xml.Name{Space: "http://owncloud.org/ns", Local: "permissions"}
	quotaAvailable  = davName("quota-available-bytes")
	quotaUsed       = davName("quota-used-bytes")

	supportedLock = dav("supportedlock", dav("lockentry", lockScope, lockType))

	errPropertiesTooLarge = refusal{http.StatusInsufficientStorage, "a file's properties are limited to 32 KiB"}
)

// isStorable is false for the properties that servers compute. A listing that asks only for those reads no attribute.
func isStorable(name xml.Name) bool {
	return name.Space != davSpace && !slices.Contains([]xml.Name{windowsModified, executable, checksums, permissions}, name)
}

func encodeProperties(properties []*node) ([]byte, error) {
	text := dav("prop", properties...).document()
	if _, err := parseXML(text, "prop"); err != nil { // it has too many names
		return nil, errPropertiesTooLarge
	}
	value, err := jsonfile.Encode(propertiesMagic, propertiesVersion, string(text))
	if len(value) > propertiesBytesMax {
		return nil, errPropertiesTooLarge
	}
	return value, err
}

// decodeProperties trusts nothing, because every writer of the file can set the attribute.
func decodeProperties(value []byte) ([]*node, error) {
	if len(value) == 0 {
		return nil, nil
	}
	var text string
	if err := jsonfile.Decode(value, propertiesMagic, propertiesVersion, &text); err != nil {
		return nil, err
	}
	root, err := parseXML([]byte(text), "prop")
	return slices.DeleteFunc(root.elements(), func(p *node) bool { return !isStorable(p.name) }), err
}

// readProperties returns the attribute's value, or nil.
func readProperties(files *posixclient.Client, name string) ([]byte, error) {
	value, err := files.Getxattr(name, propertiesAttr)
	if errors.Is(err, syscall.ENODATA) {
		return nil, nil
	}
	return value, err
}

// writeProperties sets the attribute's value. nil removes it.
func writeProperties(files *posixclient.Client, name string, value []byte) error {
	if value != nil {
		return files.Setxattr(name, propertiesAttr, value, 0)
	}
	if err := files.Removexattr(name, propertiesAttr); !errors.Is(err, syscall.ENODATA) {
		return err
	}
	return nil
}

// standardProperties returns the computed properties that a client gets without naming them.
func (q *request) standardProperties(name string, stat os.FileInfo) []*node {
	displayName := stat.Name()
	if name == "/" {
		displayName = ""
	}
	list := []*node{davText("displayname", displayName), davText("getlastmodified", modified(stat)),
		supportedLock, q.lockDiscovery(name)}
	if stat.IsDir() {
		return append(list, dav("resourcetype", dav("collection")))
	}
	return append(list, dav("resourcetype"), davText("getcontentlength", strconv.FormatInt(stat.Size(), 10)),
		davText("getcontenttype", contentType(name)), davText("getetag", etag(stat)))
}

// vendorProperties returns the computed properties that Windows and Apache have defined.
func vendorProperties(stat os.FileInfo) []*node {
	list := []*node{textProperty(windowsModified, modified(stat))}
	switch {
	case stat.IsDir():
		return list
	case stat.Mode()&0o100 != 0:
		return append(list, textProperty(executable, "T"))
	}
	return append(list, textProperty(executable, "F"))
}

// quotaProperties reports the space of a directory as in RFC 4331.
func quotaProperties(u posixclient.Usage) []*node {
	return []*node{textProperty(quotaAvailable, fmt.Sprint(u.Available)), textProperty(quotaUsed, fmt.Sprint(u.Total-u.Free))}
}

func textProperty(name xml.Name, text string) *node {
	return &node{name: name, children: []*node{{text: text}}}
}

func modified(stat os.FileInfo) string { return httpModTime(stat).UTC().Format(http.TimeFormat) }

func inode(i os.FileInfo) uint64 {
	stat, _ := posixclient.StatOf(i)
	return stat.Ino
}

func etag(i os.FileInfo) string {
	return fmt.Sprintf(`"%x-%x-%x"`, inode(i), i.ModTime().UnixNano(), i.Size())
}

func contentType(name string) string {
	return cmp.Or(mime.TypeByExtension(path.Ext(name)), "application/octet-stream")
}

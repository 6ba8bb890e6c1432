// Package pki makes, stores and verifies the certificates of a cluster. It opens no connection.
//
// A cluster has one certificate authority (CA), which signs each certificate. After a rotation, a cross certificate
// of the old CA for the new one lets those who only trust the old CA verify the new certificates.
//
// A certificate carries an Identity as its first URI name, and may carry a voucher as its second:
//
//	dfs://CLUSTER/v1/ROLE?name=NAME&node=ID&uid=N&gid=N&groups=N,N&subtree=PATH&read-only=true
//	dfs-voucher:BASE64
//
// A version or a parameter that this binary does not know makes the certificate invalid, because it may be a limit.
//
// Keys are ECDSA P-256. Each key is stored with its certificates in one PEM file, so one rename replaces them all.
package pki

import (
	"crypto/x509"
	"encoding/base64"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"dfs/internal/base/errors"
)

// Role says which calls the holder of a certificate may make. Package access has the table.
type Role string

// The roles. Their names are stored in certificates.
const (
	RoleNode    Role = "node"
	RoleAdmin   Role = "admin"
	RoleMount   Role = "mount"
	RoleStorage Role = "storage"
	RoleShare   Role = "share"
	RoleClient  Role = "client"
	RoleMonitor Role = "monitor"
)

// Roles returns every role, the most trusted first.
func Roles() []Role {
	return []Role{RoleNode, RoleAdmin, RoleMount, RoleStorage, RoleShare, RoleClient, RoleMonitor}
}

// IsServer reports whether the holder runs dfs server under a node id: as a member, or as a storage node.
func (r Role) IsServer() bool { return r == RoleNode || r == RoleStorage }

// ParseRole returns the role with that name, or an error of KindInvalid.
func ParseRole(name string) (Role, error) {
	if !slices.Contains(Roles(), Role(name)) {
		return "", errors.New(errors.KindInvalid,
			"unknown role %q: use node, storage, admin, mount, share, client or monitor", name)
	}
	return Role(name), nil
}

// The limits of an Identity.
const (
	NameBytesMax    = 128
	SubtreeBytesMax = 1024
	GroupsMax       = 64
)

const (
	uriScheme     = "dfs"
	uriVersion    = "v1"
	voucherScheme = "dfs-voucher"
)

// Identity is what a certificate says about its holder.
type Identity struct {
	// Cluster is the random name that NewCA chose. It survives a rotation of the CA. It is not Raft's cluster id,
	// which does not exist until the first node starts.
	Cluster string
	Name    string // identifies the holder in logs and for revocation
	Role    Role
	Node    string // the node id; set if Role.IsServer

	// The remaining fields are for RoleClient only.
	UID, GID uint32
	Groups   []uint32 // supplementary groups
	Subtree  string   // a clean absolute path; "" is the whole file system
	ReadOnly bool
	// Item replaces Subtree for the ticket of a public link. No certificate carries one.
	Item *Item
}

// Item is the one file or folder that a public link reaches.
type Item struct {
	Ino      uint64
	Name     string // under which it lies in the link's root
	IsCommon bool   // the link reaches only what the whole household can read
}

// String returns the role and the name, such as `mount "desk"`.
func (id Identity) String() string { return string(id.Role) + " " + strconv.Quote(id.Name) }

// Equal reports whether all fields are the same.
func (id Identity) Equal(other Identity) bool { return id.uri().String() == other.uri().String() }

// Validate returns an error of KindInvalid if no certificate can carry id.
func (id Identity) Validate() error {
	if _, err := ParseRole(string(id.Role)); err != nil {
		return err
	}
	invalid := func(format string, args ...any) error { return errors.New(errors.KindInvalid, format, args...) }
	limited := id.UID != 0 || id.GID != 0 || len(id.Groups) > 0 || id.Subtree != "" || id.ReadOnly
	switch {
	case !isClusterName(id.Cluster):
		return invalid("the cluster name %q is not 1 to 63 lower-case letters and digits", id.Cluster)
	case !isName(id.Name):
		return invalid("the name %q is not 1 to %d bytes of printable text, such as desk", id.Name, NameBytesMax)
	case id.Role.IsServer() && !isName(id.Node):
		return invalid("the role %s needs a node id, such as n1; got %q", id.Role, id.Node)
	case !id.Role.IsServer() && id.Node != "":
		return invalid("only the role node or storage has a node id, not the role %s", id.Role)
	case id.Role != RoleClient && limited:
		return invalid("only the role client has a uid, groups, a subtree or read-only access, not the role %s", id.Role)
	case len(id.Groups) > GroupsMax:
		return invalid("%d groups are too many: the limit is %d", len(id.Groups), GroupsMax)
	case len(id.Subtree) > SubtreeBytesMax:
		return invalid("the subtree's path has %d bytes: the limit is %d", len(id.Subtree), SubtreeBytesMax)
	case id.Subtree != "" && (!path.IsAbs(id.Subtree) || path.Clean(id.Subtree) != id.Subtree ||
		strings.ContainsRune(id.Subtree, 0)):
		return invalid("the subtree %q is not a clean absolute path, such as /photos", id.Subtree)
	}
	return nil
}

func isClusterName(s string) bool {
	return s != "" && len(s) < 64 && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789") == ""
}

func isName(s string) bool {
	return s != "" && len(s) <= NameBytesMax && utf8.ValidString(s) &&
		!strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

func (id Identity) uri() *url.URL {
	query := url.Values{}
	set := func(key, value, zero string) {
		if value != zero {
			query.Set(key, value)
		}
	}
	decimal := func(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
	var groups []string
	for _, g := range id.Groups {
		groups = append(groups, decimal(g))
	}
	set("name", id.Name, "")
	set("node", id.Node, "")
	set("uid", decimal(id.UID), "0")
	set("gid", decimal(id.GID), "0")
	set("groups", strings.Join(groups, ","), "")
	set("subtree", id.Subtree, "")
	set("read-only", strconv.FormatBool(id.ReadOnly), "false")
	return &url.URL{
		Scheme: uriScheme, Host: id.Cluster, Path: "/" + uriVersion + "/" + string(id.Role), RawQuery: query.Encode(),
	}
}

// IdentityOf returns the identity in cert, without verifying cert. Errors: KindForeign, KindTooNew, KindInvalid.
func IdentityOf(cert *x509.Certificate) (Identity, error) {
	if len(cert.URIs) == 0 || cert.URIs[0].Scheme != uriScheme || cert.IsCA {
		return Identity{}, errors.New(errors.KindForeign, "the certificate has no dfs identity")
	}
	return parseIdentity(cert.URIs[0])
}

// VoucherOf returns the IssueOptions.Voucher of cert, or nil.
func VoucherOf(cert *x509.Certificate) []byte {
	if len(cert.URIs) < 2 || cert.URIs[1].Scheme != voucherScheme {
		return nil
	}
	voucher, err := base64.RawURLEncoding.DecodeString(cert.URIs[1].Opaque)
	if err != nil {
		return nil
	}
	return voucher
}

func parseIdentity(u *url.URL) (Identity, error) {
	// A malformed number decodes to another one, so the comparison below catches it.
	number := func(s string) uint32 {
		n, _ := strconv.ParseUint(s, 10, 32)
		return uint32(n)
	}
	query := u.Query()
	id := Identity{
		Cluster: u.Host, Role: Role(path.Base(u.Path)), Name: query.Get("name"), Node: query.Get("node"),
		UID: number(query.Get("uid")), GID: number(query.Get("gid")),
		Subtree: query.Get("subtree"), ReadOnly: query.Has("read-only"),
	}
	if query.Has("groups") {
		for g := range strings.SplitSeq(query.Get("groups"), ",") {
			id.Groups = append(id.Groups, number(g))
		}
	}
	if id.uri().String() != u.String() {
		return Identity{}, errors.New(errors.KindTooNew,
			"this version of dfs does not understand the identity in the certificate: upgrade it")
	}
	if err := id.Validate(); err != nil {
		return Identity{}, err
	}
	return id, nil
}

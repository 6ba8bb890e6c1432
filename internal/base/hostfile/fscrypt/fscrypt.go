// Package fscrypt calls the kernel's encryption of directories, with policies of version 2. No call needs privileges.
//
// A key belongs to a mounted file system, not to a process. Once anyone has added it, every user who has the file
// permissions reads the directory, until the file system is unmounted.
package fscrypt

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha512"
	"encoding/hex"
	"log/slog"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Key encrypts one directory tree. It prints and logs as a placeholder.
type Key [unix.FSCRYPT_MAX_KEY_SIZE]byte

// KeyID is the hash by which a policy names its Key.
type KeyID [unix.FSCRYPT_KEY_IDENTIFIER_SIZE]byte

// NewKey returns a random key.
func NewKey() (key Key) {
	_, _ = rand.Read(key[:]) // never fails
	return key
}

func (Key) String() string { return "[a key]" }

// LogValue implements slog.LogValuer.
func (k Key) LogValue() slog.Value { return slog.StringValue(k.String()) }

// ID derives the identifier as the kernel does; see fscrypt_init_hkdf.
func (k Key) ID() KeyID {
	const context = "fscrypt\x00\x01"
	id, _ := hkdf.Key(sha512.New, k[:], nil, context, len(KeyID{})) // fails only for a far greater length
	return KeyID(id)
}

func (id KeyID) String() string { return hex.EncodeToString(id[:]) }

// PolicyOf returns the identifier of the key that encrypts dir. The error is ENODATA if dir is not encrypted, and
// EOPNOTSUPP or ENOTTY if its file system cannot encrypt.
func PolicyOf(dir string) (KeyID, error) {
	var arg struct {
		size   uint64
		policy unix.FscryptPolicyV2
	}
	arg.size = uint64(unsafe.Sizeof(arg.policy))
	err := ioctl(dir, "reading the encryption policy of", unix.FS_IOC_GET_ENCRYPTION_POLICY_EX, unsafe.Pointer(&arg))
	return arg.policy.Master_key_identifier, err
}

// SetPolicy encrypts an empty directory with a key that this user has added.
//
// The cipher for contents is always XTS. With a wide-block cipher such as Adiantum, a torn write would garble the whole
// 4 KiB, and with them log entries that were acknowledged earlier.
func SetPolicy(dir string, id KeyID) error {
	policy := unix.FscryptPolicyV2{
		Version:                   unix.FSCRYPT_POLICY_V2,
		Contents_encryption_mode:  unix.FSCRYPT_MODE_AES_256_XTS,
		Filenames_encryption_mode: unix.FSCRYPT_MODE_AES_256_CTS,
		Flags:                     unix.FSCRYPT_POLICY_FLAGS_PAD_32,
		Master_key_identifier:     id,
	}
	return ioctl(dir, "encrypting", unix.FS_IOC_SET_ENCRYPTION_POLICY, unsafe.Pointer(&policy))
}

// AddKey gives a key to the file system of dir. It may be repeated.
func AddKey(dir string, key Key) error {
	var arg struct {
		unix.FscryptAddKeyArg
		raw Key
	}
	arg.Key_spec, arg.Raw_size, arg.raw = specifier(KeyID{}), uint32(len(key)), key
	defer clear(arg.raw[:])
	return ioctl(dir, "adding a key to", unix.FS_IOC_ADD_ENCRYPTION_KEY, unsafe.Pointer(&arg))
}

// HasKey reports whether the file system of dir has a key.
func HasKey(dir string, id KeyID) (bool, error) {
	arg := unix.FscryptGetKeyStatusArg{Key_spec: specifier(id)}
	err := ioctl(dir, "reading the key status of", unix.FS_IOC_GET_ENCRYPTION_KEY_STATUS, unsafe.Pointer(&arg))
	return arg.Status == unix.FSCRYPT_KEY_STATUS_PRESENT, err
}

// RemoveKey takes back this user's AddKey. Files that are open stay readable.
func RemoveKey(dir string, id KeyID) error {
	arg := unix.FscryptRemoveKeyArg{Key_spec: specifier(id)}
	return ioctl(dir, "removing a key from", unix.FS_IOC_REMOVE_ENCRYPTION_KEY, unsafe.Pointer(&arg))
}

func specifier(id KeyID) unix.FscryptKeySpecifier {
	s := unix.FscryptKeySpecifier{Type: unix.FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER}
	copy(s.U[:], id[:])
	return s
}

func ioctl(dir, op string, request uintptr, arg unsafe.Pointer) error {
	f, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was not written
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), request, uintptr(arg)); errno != 0 {
		return &os.PathError{Op: op, Path: dir, Err: errno}
	}
	return nil
}

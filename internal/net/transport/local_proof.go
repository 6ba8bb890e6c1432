package transport

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	stderrors "errors"
	"io"
	"os"
	"sync"
	"uuid"
)

const (
	statementMagic = "DFSL\x01"
	// overflowUID stands for every user that a user namespace does not map.
	overflowUID = 65534
	// bootVariable has the boot id in a unit with a sandbox. In a container, the sandbox's fresh /proc shows the host's.
	bootVariable = "DFS_BOOT_ID"
)

var errRelayed = stderrors.New("the process at the other end of the local socket is not the one that has the certificate")

// process is one end of a local socket.
type process struct{ pid, uid uint32 }

// numbering identifies the boot and the namespaces in which this process's pids and uids count. It is nil if unknown.
var numbering = sync.OnceValue(func() []byte {
	boot, bootErr := readBootID()
	pids, pidsErr := os.Readlink("/proc/self/ns/pid")
	uids, uidsErr := os.Readlink("/proc/self/ns/user")
	if cmp.Or(bootErr, pidsErr, uidsErr) != nil {
		return nil
	}
	sum := sha256.Sum256(append(boot, pids+uids...))
	return sum[:]
})

// readBootID returns the boot id as /proc shows it outside any sandbox.
func readBootID() ([]byte, error) {
	if id, err := uuid.Parse(os.Getenv(bootVariable)); err == nil {
		return []byte(id.String() + "\n"), nil
	}
	return os.ReadFile("/proc/sys/kernel/random/boot_id")
}

// statement returns what a process says of itself inside TLS:
//
//	0      4         5     9     13          45
//	+------+---------+-----+-----+-----------+
//	| DFSL | version | pid | uid | numbering |
//	+------+---------+-----+-----+-----------+
func (p process) statement(numbering []byte) []byte {
	b := binary.LittleEndian.AppendUint32([]byte(statementMagic), p.pid)
	return append(binary.LittleEndian.AppendUint32(b, p.uid), numbering...)
}

func (c *Conn) stateOwnProcess() error {
	_, err := c.tls.Write(process{uint32(os.Getpid()), uint32(os.Geteuid())}.statement(numbering()))
	return err
}

// checkStatement proves that the other end of TLS is the other end of the socket, so that nobody sits between them.
func (c *Conn) checkStatement(socket *localConn) error {
	want := socket.peer.statement(numbering())
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c.tls, got); err != nil {
		return err
	}
	if isUnknown := socket.peer.pid == 0 || socket.peer.uid == overflowUID; isUnknown || !bytes.Equal(got, want) {
		return errRelayed
	}
	return nil
}

// dropCipherAsNode follows the handshake on a local socket. The client states its process only once it has checked the
// node's. Each side waits for the other after its statement, so TLS has read none of the plain bytes ahead.
func (c *Conn) dropCipherAsNode(socket *localConn) error {
	if err := c.stateOwnProcess(); err != nil {
		return err
	}
	if err := c.checkStatement(socket); err != nil {
		return err
	}
	c.plain = rawIO(socket)
	return nil
}

// dropCipherAsClient is the other side of dropCipherAsNode.
func (c *Conn) dropCipherAsClient(socket *localConn) error {
	if err := c.checkStatement(socket); err != nil {
		return err
	}
	if err := c.stateOwnProcess(); err != nil {
		return err
	}
	socket.isProven = true
	c.plain = rawIO(socket)
	return nil
}

package localuser

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// socketID is struct inet_diag_sockid of sock_diag(7). Its ports and addresses are big-endian.
type socketID struct {
	Port, PeerPort [2]byte
	Addr, PeerAddr [16]byte
	Interface      uint32
	Cookie         [2]uint32
}

// request is a netlink message with a struct inet_diag_req_v2.
type request struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [6]byte
	ID               socketID
}

// reply is a netlink message with a struct inet_diag_msg.
type reply struct {
	Header     unix.NlMsghdr
	_          [4]byte
	ID         socketID
	_          [12]byte
	UID, Inode uint32
}

// peerUID returns the owner of the socket at the other end of a TCP connection. It fails with os.ErrNotExist if no
// process on this machine has that socket open.
func peerUID(conn net.Conn) (uint32, error) {
	peer, local := conn.RemoteAddr().(*net.TCPAddr).AddrPort(), conn.LocalAddr().(*net.TCPAddr).AddrPort()
	if uid, err := askKernel(peer, local); err == nil {
		return uid, nil
	}
	return searchTables(peer, local) // a kernel without inet_diag replies as it does for a socket that is gone
}

// askKernel is peerUID through sock_diag(7).
func askKernel(peer, local netip.AddrPort) (uint32, error) {
	const anyCookie = ^uint32(0)
	ask := request{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, ID: socketID{Cookie: [2]uint32{anyCookie, anyCookie}}}
	ask.Header = unix.NlMsghdr{Len: uint32(binary.Size(ask)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if peer.Addr().Unmap().Is4() {
		ask.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(ask.ID.Port[:], peer.Port())
	binary.BigEndian.PutUint16(ask.ID.PeerPort[:], local.Port())
	copy(ask.ID.Addr[:], peer.Addr().Unmap().AsSlice())
	copy(ask.ID.PeerAddr[:], local.Addr().Unmap().AsSlice())
	found, err := sendRequest(ask)
	if err != nil {
		return 0, err
	}
	// The kernel may report root for a closed socket. In place of one that is gone, it may find a listener on its port.
	if found.Inode == 0 || found.ID.PeerPort != ask.ID.PeerPort {
		return 0, os.ErrNotExist
	}
	return found.UID, nil
}

// sendRequest is a variable so that a test can take the kernel's part.
var sendRequest = request.send

func (r request) send() (found reply, _ error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return found, err
	}
	kernel := os.NewFile(uintptr(fd), "sock_diag")
	defer kernel.Close()
	if err := binary.Write(kernel, binary.NativeEndian, r); err != nil {
		return found, err
	}
	message := make([]byte, binary.Size(found)) // the kernel drops the rest
	if _, err := kernel.Read(message); err != nil {
		return found, err
	}
	_, err = binary.Decode(message, binary.NativeEndian, &found)
	if found.Header.Type == unix.NLMSG_ERROR {
		return found, unix.Errno(-int32(binary.NativeEndian.Uint32(message[unix.SizeofNlMsghdr:])))
	}
	return found, err
}

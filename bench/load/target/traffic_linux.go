package target

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The following types and constants are the kernel's interface for listing sockets, which needs no privileges. They are
// documented in sock_diag(7).

// diagSocketID is struct inet_diag_sockid. Ports and addresses are in network byte order.
type diagSocketID struct {
	LocalPort, RemotePort [2]byte
	LocalAddr, RemoteAddr [16]byte
	Interface             uint32
	Cookie                uint64
}

// diagRequest is a netlink header followed by struct inet_diag_req_v2.
type diagRequest struct {
	Header                          unix.NlMsghdr
	Family, Protocol, Extensions, _ uint8
	States                          uint32
	ID                              diagSocketID
}

// diagResponse is struct inet_diag_msg. Attributes follow it.
type diagResponse struct {
	Family, State, _, _ uint8
	ID                  diagSocketID
	_                   [5]uint32
}

const (
	// diagInfo is INET_DIAG_INFO, the attribute that holds a struct tcp_info.
	diagInfo = 2
	// connectedStates selects the sockets that can have sent data and that still have their counters.
	connectedStates = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_FIN_WAIT1 | 1<<unix.BPF_TCP_CLOSE_WAIT |
		1<<unix.BPF_TCP_LAST_ACK | 1<<unix.BPF_TCP_CLOSING
	// diagBufferSize exceeds the 32 KiB that the kernel puts into one datagram of a listing.
	diagBufferSize = 64 << 10
)

// tcpSockets returns the connected IPv4 TCP sockets of all processes in this network namespace.
func tcpSockets() ([]tcpSocket, error) {
	sockets, err := querySockDiag()
	if err != nil {
		return nil, fmt.Errorf("reading socket counters through sock_diag: %w", err)
	}
	return sockets, nil
}

func querySockDiag() ([]tcpSocket, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	request, err := binary.Append(nil, binary.NativeEndian, diagRequest{
		Header: unix.NlMsghdr{
			Len: uint32(binary.Size(diagRequest{})), Type: unix.SOCK_DIAG_BY_FAMILY,
			Flags: unix.NLM_F_REQUEST | unix.NLM_F_DUMP,
		},
		Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, Extensions: 1 << (diagInfo - 1), States: connectedStates,
	})
	if err != nil {
		return nil, err
	}
	if err := unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return nil, err
	}
	return readSockets(fd)
}

// readSockets reads the kernel's response, which has one message for each socket.
func readSockets(fd int) (sockets []tcpSocket, err error) {
	buf := make([]byte, diagBufferSize)
	for {
		n, err := unix.Read(fd, buf)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return nil, err
		}
		messages, err := syscall.ParseNetlinkMessage(buf[:n])
		if err != nil {
			return nil, err
		}
		for _, m := range messages {
			if m.Header.Type == unix.NLMSG_DONE || m.Header.Type == unix.NLMSG_ERROR {
				return sockets, netlinkStatus(m.Data)
			}
			s, err := parseSocket(m.Data)
			if err != nil {
				return nil, err
			}
			sockets = append(sockets, s)
		}
	}
}

// netlinkStatus returns the error in the last message of a response, which starts with 0 or a negated error number.
func netlinkStatus(message []byte) error {
	var status int32
	if _, err := binary.Decode(message, binary.NativeEndian, &status); err != nil || status == 0 {
		return err
	}
	return unix.Errno(-status)
}

func parseSocket(message []byte) (tcpSocket, error) {
	var r diagResponse
	n, err := binary.Decode(message, binary.NativeEndian, &r)
	if err != nil {
		return tcpSocket{}, err
	}
	// The size of struct tcp_info depends on the kernel's version, because new fields are appended to it.
	var layout unix.TCPInfo
	const bytesAt, packetsAt = unsafe.Offsetof(layout.Bytes_acked), unsafe.Offsetof(layout.Segs_out)
	info := netlinkAttribute(message[n:], diagInfo)
	if uintptr(len(info)) < packetsAt+unsafe.Sizeof(layout.Segs_out) {
		return tcpSocket{}, errors.New("the kernel does not count the packets of each socket")
	}
	addrPort := func(addr [16]byte, port [2]byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(addr[:])), binary.BigEndian.Uint16(port[:]))
	}
	return tcpSocket{
		id:      r.ID.Cookie,
		local:   addrPort(r.ID.LocalAddr, r.ID.LocalPort),
		remote:  addrPort(r.ID.RemoteAddr, r.ID.RemotePort),
		packets: binary.NativeEndian.Uint32(info[packetsAt:]),
		bytes:   binary.NativeEndian.Uint64(info[bytesAt:]),
	}, nil
}

// netlinkAttribute returns the value of the attribute with the given type, or nil if there is none.
func netlinkAttribute(attributes []byte, kind uint16) []byte {
	for len(attributes) >= unix.SizeofNlAttr {
		size := int(binary.NativeEndian.Uint16(attributes))
		if size < unix.SizeofNlAttr || size > len(attributes) {
			break
		}
		if binary.NativeEndian.Uint16(attributes[2:]) == kind {
			return attributes[unix.SizeofNlAttr:size]
		}
		padded := (size + unix.NLA_ALIGNTO - 1) &^ (unix.NLA_ALIGNTO - 1)
		attributes = attributes[min(padded, len(attributes)):]
	}
	return nil
}
